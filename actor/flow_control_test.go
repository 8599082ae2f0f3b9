package actor_test

import (
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/actor"
)

// Each remote node has its own bounded window and is notified when space becomes free.
func TestFlowControlWindow(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	told := make(chan bool, 10)
	room := r.s.Room(ref.Key(), func() { told <- true })
	want(t, "size", room.Size(), actor.DefaultMailbox)
	begun, end := make(chan bool), make(chan bool)
	wantErr(t, tell.Cast(t.Context(), ref, doing{func(*actor.Context, *state) (int, error) { begun <- true; <-end; return 0, nil }}), nil)
	<-begun
	one, typ := json.RawMessage("1"), actor.TypeOf("test.note")
	for i := range actor.DefaultMailbox {
		if err := note.Cast(t.Context(), ref, 1); err != nil {
			t.Fatalf("cast %d of %d failed: %v; want all to fit into the mailbox", i+1, actor.DefaultMailbox, err)
		}
	}
	wantErr(t, note.Cast(t.Context(), ref, 1), actor.ErrBusy)
	for i := range actor.DefaultMailbox {
		if err := room.Cast(0, typ, nil, one); err != nil {
			t.Fatal("cast rejected while the local mailbox is full", i, err)
		}
	}
	wantErr(t, room.Cast(0, typ, nil, one), actor.ErrBusy)
	wantErr(t, room.Cast(2, typ, nil, one), actor.ErrStale)
	want(t, "taken", room.Taken(actor.DefaultMailbox), 2) // the rejected casts
	want(t, "told", len(told), 0)
	want(t, "in vain", room.Post(), 0)
	end <- true
	<-told
	want(t, "taken", room.Taken(1), actor.DefaultMailbox+2)
}

// Casts to an incarnation that exited before delivery are counted and release their window space.
func TestRemoteCastsToExitedActor(t *testing.T) {
	r := newRig(t)
	ref := r.spawn("w", 1)
	room, typ := r.s.Room(ref.Key(), func() {}), actor.TypeOf("test.note")
	for range 3 {
		wantErr(t, room.Cast(0, typ, nil, json.RawMessage("1")), nil)
	}
	r.s.Kill(ref.Key(), 1)
	want(t, "in vain", room.Post(), 3)
	want(t, "taken", room.Taken(1), 3)
	want(t, "in vain again", room.Post(), 0)
}
