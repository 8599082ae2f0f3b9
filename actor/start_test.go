package actor_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
)

// startingCluster is a cluster that can only create keys.
type startingCluster struct {
	actor.Cluster
	start func() error
}

func (c startingCluster) GetOrStartChild(context.Context, supervisor.Key, []json.RawMessage) error {
	return c.start()
}

func TestOrStartCreatesAKeyAgainThatWasDeletedDuringItsStart(t *testing.T) {
	var r *rig
	starts := 0
	r = newRig(t, func(o *actor.Options) {
		o.Cluster = startingCluster{start: func() error {
			if starts++; starts == 1 {
				return &supervisor.Problem{Code: supervisor.CodeChildNotFound}
			}
			r.spawn("w", 1)
			return nil
		}}
	})
	wantErr(t, note.Cast(r.bounded(), r.s.Ref("s", "w").OrStart(), 1), nil)
	want(t, "starts", starts, 2)
}
