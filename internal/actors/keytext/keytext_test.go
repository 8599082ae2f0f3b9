package keytext

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/supervisor"
)

func TestIDsNeverChange(t *testing.T) {
	for text, want := range map[string]supervisor.ChildID{
		"alice": "alice", "ann@example.com": "x--YW5uQGV4YW1wbGUuY29t", "child_1": "x--Y2hpbGRfMQ", "x--": "x--eC0t", "": "x--",
	} {
		if got := ID(text); got != want {
			t.Errorf("ID(%q) = %s, want %s", text, got, want)
		}
	}
	if id := ID(strings.Repeat("/", 94)); id.Valid() {
		t.Errorf("a text of 94 bytes has the valid ID %s", id)
	}
}

func FuzzEachKeyHasOneID(f *testing.F) {
	for _, seed := range []string{"", "a", "x--YQ", "x--Lw", "x--Lx", "x--L\nw", "child_7", ".", "\xff", strings.Repeat("/", 93)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		id := ID(text)
		if got := Text(id); got != text || len(text) <= MaxBytes && (!id.Valid() || id.IsGenerated()) {
			t.Errorf("the key %q has the ID %s, whose text is %q", text, id, got)
		}
		if decoded := Text(supervisor.ChildID(text)); decoded != text && string(ID(decoded)) != text {
			t.Errorf("the ID %q is shown as %q, which is another key", text, decoded)
		}
	})
}
