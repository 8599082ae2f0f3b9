package actor_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
)

type hidden struct{ n int }

type exported struct {
	N int `json:"n,omitempty"`
}

func TestCheckpointRejectsStateThatWouldBeLost(t *testing.T) {
	type mixed struct {
		exported
		cache int
	}
	for value, rejected := range map[any]bool{
		hidden{1}: true, new(&hidden{1}): true, struct{ hidden }{hidden{1}}: true,
		hidden{}: false, mixed{cache: 1}: false, time.Now(): false, nil: false,
	} {
		r := newRig(t, withStore)
		_, err := r.run(r.spawn("w", 1), func(c *actor.Context, _ *state) (int, error) { return 0, c.Checkpoint(value) })
		if (err != nil) != rejected {
			t.Errorf("Checkpoint(%#v) = %v, want rejected = %t", value, err, rejected)
		}
	}
}

// Terminate could overwrite the checkpoint with what little was understood.
func TestUnreadableCheckpointEndsIncarnationWithoutTerminate(t *testing.T) {
	for behavior, inInit := range map[string]bool{"early": true, "late": false} {
		r := newRig(t, withStore)
		early := actor.New("early", func(c *actor.Context, _ struct{}) (*exported, error) {
			defer func() {
				recover()
				wantErr(t, c.Checkpoint(1), actor.ErrStale)
			}()
			c.Restored(&exported{})
			return nil, nil
		})
		actor.OnTerminate(early, func(*actor.Context, *exported, actor.Reason) { t.Error("Terminate ran") })
		r.registry.Register(early, actor.Func("late", func(ctx context.Context, _ struct{}) error {
			actor.From(ctx).Restored(&exported{})
			return nil
		}))
		wantErr(t, r.s.Spawn(actor.Spec{Key: key("w"), Incarnation: 1, Behavior: behavior, State: []byte(`{"n":1,"new":1}`)}), nil)
		switch e := r.exit("w", 1); {
		case !e.Unfit:
			t.Errorf("%s exited with Unfit = false, want true: %#v", behavior, e)
		case e.InitFailed != inInit:
			t.Errorf("%s exited with InitFailed = %t, want %t", behavior, e.InitFailed, inInit)
		case e.Reason != actor.Error || !strings.Contains(e.Detail, "no field matches new"):
			t.Errorf(`%s exited with %#v, want an error that contains "no field matches new"`, behavior, e)
		}
	}
}

func TestCheckpointAcceptsInterfaceThatIsFilledInBeforeRestored(t *testing.T) {
	type holder struct{ V any }
	r := newRig(t, withStore)
	_, err := r.run(r.spawn("w", 1), func(c *actor.Context, _ *state) (int, error) {
		s := &holder{&exported{1}}
		want(t, "rejected", c.Checkpoint(s) != nil, true)
		c.Restored(s)
		return 0, c.Checkpoint(s)
	})
	wantErr(t, err, nil)
}
