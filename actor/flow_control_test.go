package actor_test

import (
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/actor"
)

// The senders of another node have room of their own, are told when some of it is free again, and have no more.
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
			t.Fatal(i, err)
		}
	}
	wantErr(t, note.Cast(t.Context(), ref, 1), actor.ErrBusy)
	for i := range actor.DefaultMailbox {
		if err := room.Cast(0, typ, nil, one); err != nil {
			t.Fatal("beside a full mailbox", i, err)
		}
	}
	wantErr(t, room.Cast(0, typ, nil, one), actor.ErrBusy)
	wantErr(t, room.Cast(2, typ, nil, one), actor.ErrStale)
	want(t, "taken", room.Taken(actor.DefaultMailbox), 2) // those that were refused
	want(t, "told", len(told), 0)
	want(t, "in vain", room.Post(), 0)
	end <- true
	<-told
	want(t, "taken", room.Taken(1), actor.DefaultMailbox+2)
}

// Casts whose incarnation ended before they were in its mailbox are counted, and take no room.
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
