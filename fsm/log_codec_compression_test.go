package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"testing"
)

func bulkEntry(n int) Entry {
	return Entry{
		Commands:   slices.Repeat([]Command{{Report: &Report{Key: key("pool", "w"), Kind: ReportRunning}}}, n),
		Placements: slices.Repeat([]Placement{{Key: key("pool", "w"), Node: "n1"}}, n),
	}
}

func mustEncode(t testing.TB, e Entry, version int) []byte {
	t.Helper()
	b, err := Encode(e, version)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBulkEntriesAreCompressedFromVersion3(t *testing.T) {
	e := bulkEntry(1000)
	plain, compressed := mustEncode(t, e, 2), mustEncode(t, e, 3)
	if plain[1] != 2 || len(compressed) > len(plain)/5 {
		t.Errorf("got %d bytes with version byte %#x, and %d compressed", len(plain), plain[1], len(compressed))
	}
	for _, b := range [][]byte{plain, compressed} {
		switch got, err := Decode(b); {
		case err != nil:
			t.Errorf("version byte %#x: Decode failed: %v", b[1], err)
		case !reflect.DeepEqual(got, e):
			t.Errorf("version byte %#x: Decode returned %s, want %s", b[1], compact(got), compact(e))
		case EntrySize(b) != len(plain):
			t.Errorf("version byte %#x: EntrySize = %d, want %d", b[1], EntrySize(b), len(plain))
		}
	}
	for name, b := range map[string][]byte{
		"truncated": bytes.Clone(compressed[:len(compressed)-1]),
		"too large": binary.AppendUvarint(bytes.Clone(compressed[:entryHeader]), maxCompressed+1),
	} {
		binary.BigEndian.PutUint32(b[2:], envelopeSum(b))
		if _, err := Decode(b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: got %v, want ErrCorrupt", name, err)
		}
	}
}

// An entry must neither inherit fields from the previous one nor overwrite what Apply retained.
func TestReusedDecoderMatchesFreshDecoder(t *testing.T) {
	w, bulk := busyWorld(t), mustEncode(t, bulkEntry(1000), 3)
	tagged := deployment(t, `{"id": "web", "command": "/$V", "require": {"zone": "a"}}`, "v1") // the slow path
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: tagged}})
	var d entryDecoder
	s := New()
	for i, b := range w.log {
		e, err := d.decode(b)
		if err != nil {
			t.Fatal(err)
		}
		s.Apply(uint64(i+1), e)
		if got, err := d.decode(bulk); err != nil || !reflect.DeepEqual(got, bulkEntry(1000)) {
			t.Fatalf("entry %d affected the next one (error %v)", i+1, err)
		}
	}
	if !bytes.Equal(snapshot(t, s), snapshot(t, w.s)) {
		t.Error("the states differ")
	}
}

func TestSnapshotStoresEqualSpecsOnce(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: deployment(t, `{"id": "web", "command": "/$V", "count": 50}, {"id": "db", "command": "/db"}`, "marker")}})
	w.settle()
	if n := bytes.Count(snapshot(t, w.s), []byte("marker")); n != 2 {
		t.Errorf("the command is stored %d times, want once for the children and once for the history", n)
	}
	restored := copyOf(t, w.s)
	for c := range w.s.On("n1") {
		if got := restored.Child(c.Key).Spec; !reflect.DeepEqual(got, c.Spec) {
			t.Errorf("%s: restored %+v, want %+v", c.Key, got, c.Spec)
		}
	}
}
