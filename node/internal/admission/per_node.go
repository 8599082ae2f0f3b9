package admission

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// checkPerNodeSets refuses a per-node set that matches no node if it would replace a running child with its ID or
// route, as after a mistyped tag. A new set may wait for its nodes.
func (r *candidate) checkPerNodeSets(context.Context) (p *sup.Problem) {
	if r.Kind != fsm.IntentUpdate || !r.isWritten() {
		return nil
	}
	r.View(func(s *fsm.State) {
		if set, stopped := s.EmptiedSet(r.Spec); stopped != nil {
			p = &sup.Problem{Code: sup.CodeNoAvailableNode, Supervisor: set.Supervisor, Child: set.Child, Detail: fmt.Sprintf(
				"no node matches the per-node set %s, so the apply would stop %s and start nothing; "+
					"correct its require, or remove it from the manifest to stop it", set, stopped.Key)}
		}
	})
	return p
}
