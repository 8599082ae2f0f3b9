package fsm

import (
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestQueuedApplyKeepsItsAuthor(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	authors := []string{"alice", "bob", "carol"}
	for _, by := range authors {
		manifest := spec("app", child(sup.ChildID(by), sup.Permanent))
		w.apply(Command{Request: &Request{Key: by, Hash: []byte("h"), By: by}, ApplyManifest: &ApplyManifest{Spec: manifest}})
	}
	if queued := len(w.s.supervisors.Get("app").record.Queue); queued != 2 {
		t.Fatalf("%d applies are queued", queued)
	}
	w.reboot()
	w.settle()
	revisions, _ := w.s.History("app")
	var got []string
	for _, r := range revisions {
		got = append(got, r.By)
	}
	if !slices.Equal(got, authors) {
		t.Errorf("the authors are %q, want %q", got, authors)
	}
}
