package format

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/supervisor"
)

type manifest struct {
	Name     string            `json:"name"`
	Order    string            `json:"stop_order" since:"2"`
	Hint     string            `json:"hint" since:"2,optional"`
	Children []child           `json:"children"`
	By       map[string]*child `json:"by"`
	Below    *manifest         `json:"below"`
}

type child struct {
	ID    string `json:"id"`
	Count int    `json:"count" since:"2"`
	Args  string `json:"args"` // a ready with a custom encoding
}

type ready struct {
	After string `json:"after" since:"2"`
}

func (c child) Held() (string, any) {
	if c.Args == "" {
		return "", nil
	}
	return "args[0]", ready{c.Args}
}

// An older reader gets only the fields that it knows, and the original value is not modified.
func TestForOmitsNewerFields(t *testing.T) {
	full := func() manifest {
		return manifest{Name: "a", Order: "together", Hint: "x", Children: []child{{ID: "w", Count: 3, Args: "2s"}},
			By: map[string]*child{"w": {ID: "w", Count: 3}}, Below: &manifest{Name: "b", Order: "together"}}
	}
	given := full()
	want := manifest{Name: "a", Children: []child{{ID: "w", Args: "2s"}}, By: map[string]*child{"w": {ID: "w"}}, Below: &manifest{Name: "b"}}
	if d := cmp.Diff(want, For(given, 1)); d != "" {
		t.Errorf("for version 1 (-want +got):\n%s", d)
	}
	if d := cmp.Diff(full(), For(given, Version)); d != "" {
		t.Errorf("for the latest version (-want +got):\n%s", d)
	}
	if d := cmp.Diff(full(), given); d != "" {
		t.Errorf("the value itself was changed:\n%s", d)
	}
	if d := cmp.Diff(&want, For(&given, 1)); d != "" {
		t.Errorf("behind a pointer (-want +got):\n%s", d)
	}
}

// A request's newer fields are reported by path. Fields that may be dropped require no version.
func TestNeeds(t *testing.T) {
	for place, m := range map[string]manifest{
		"":                          {Name: "a", Hint: "x", Children: []child{{ID: "w"}}},
		"stop_order":                {Order: "together"},
		"children[1].count":         {Children: []child{{ID: "w"}, {Count: 2}}},
		"by.w.count":                {By: map[string]*child{"w": {Count: 2}}},
		"below.stop_order":          {Below: &manifest{Order: "together"}},
		"children[0].args[0].after": {Children: []child{{Args: "2s"}}},
	} {
		version := 2
		if place == "" {
			version = 1
		}
		if v, at := Needs(&m); v != version || at != place {
			t.Errorf("needs version %d for %q, want %d for %q", v, at, version, place)
		}
	}
	if v, at := Needs(nil); v != 1 || at != "" {
		t.Errorf("nothing needs version %d for %q", v, at)
	}
}

// Newer fields are also found in a command's JSON arguments.
func TestNeedsOfCommand(t *testing.T) {
	for text, place := range map[string]string{
		`{"command": "/x", "liveness": {"tcp": "a:1"}}`: "",
		`{"command": "/x", "ready": {"after": "2s"}}`:   "children[0].args[0].ready",
	} {
		m := supervisor.Spec{Children: []supervisor.ChildSpec{{ID: "a", Behavior: supervisor.ExecBehavior, Args: []json.RawMessage{json.RawMessage(text)}}}}
		if v, at := Needs(m); at != place || v == 1 != (place == "") {
			t.Errorf("%s needs version %d for %q, want %q", text, v, at, place)
		}
	}
}

func BenchmarkForAnOlderReader(b *testing.B) {
	m := manifest{Children: make([]child, 1000)}
	for b.Loop() {
		For(m, 1)
	}
}
