package admission

import (
	"context"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// keepAwaitedPorts makes a deploy wait for the published ports for which the one in progress waits (S50b). That one
// may have stopped every copy that listened, and a release that never does would then pass for ready.
func (r *candidate) keepAwaitedPorts(context.Context) *sup.Problem {
	var awaited []int
	r.View(func(s *fsm.State) {
		if r.Kind == fsm.IntentUpdate && s.Supervisor(r.Spec.Name) != nil && s.Supervisor(r.Spec.Name).Op != nil {
			awaited = s.Supervisor(r.Spec.Name).Op.Listening
		}
	})
	withAwaited := func(ports []int) []int {
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(ports, awaited))))
	}
	switch c := &r.Command; {
	case len(awaited) == 0:
	case c.ApplyManifest != nil:
		c.ApplyManifest = new(*c.ApplyManifest)
		c.ApplyManifest.Listening = withAwaited(c.ApplyManifest.Listening)
	case c.Rollback != nil:
		c.Rollback = new(*c.Rollback)
		c.Rollback.Listening = withAwaited(c.Rollback.Listening)
	}
	return nil
}
