package actor_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
)

// A call to an idle actor bypasses the mailbox, but must behave like its first message.
func TestCallToIdleActorKeepsItsPlace(t *testing.T) {
	for _, tc := range []struct {
		name      string
		meanwhile func(*rig, actor.Ref)
		delivered bool
	}{
		{"later cast", func(r *rig, to actor.Ref) { wantErr(r.t, note.Cast(r.bounded(), to, 2), nil) }, true},
		{"graceful stop", func(r *rig, to actor.Ref) { r.s.Stop(to.Key(), 1, time.Minute) }, true},
		{"kill", func(r *rig, to actor.Ref) { r.s.Kill(to.Key(), 1) }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				to := r.spawn("a", 1)
				synctest.Wait()
				in := actor.Incoming{Type: add.Name(), Value: json.RawMessage("1")}
				call, turn, err := r.s.DeliverFor(nil, 0, time.Time{}, to, in)
				if err != nil || turn.None() {
					t.Fatalf("the call did not find the actor idle: %v", err)
				}
				tc.meanwhile(r, to)
				synctest.Wait()
				turn.Start()
				reply, err := call.Wait(r.bounded())
				want(t, "undelivered", actor.Undelivered(err), !tc.delivered)
				if tc.delivered {
					want(t, "reply", string(reply), "1")
				}
			})
		})
	}
}
