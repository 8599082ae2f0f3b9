package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// preflightMemory returns a problem if a command creates a supervisor whose reservations do not fit.
// Retries and the manifests of config files, whose nodes may not have joined yet, are not checked.
func (s *server) preflightMemory(ctx context.Context, cmd fsm.Command) *sup.Problem {
	var retry bool
	s.replica.FSM.View(func(state *fsm.State) { _, _, retry = state.Outcome(cmd.Request.Key) })
	switch {
	case retry:
	case cmd.ApplyManifest != nil:
		return s.checkMemory(ctx, &cmd.ApplyManifest.Spec)
	case cmd.StartSupervisor != nil && !cmd.StartSupervisor.Once:
		return s.checkMemory(ctx, &cmd.StartSupervisor.Spec)
	}
	return nil
}

// checkMemory checks the reservations of a new supervisor. State.Starts covers a running one.
func (s *server) checkMemory(ctx context.Context, spec *sup.Spec) *sup.Problem {
	var unplaceable []fsm.Start
	s.replica.FSM.View(func(state *fsm.State) {
		if rec := state.Supervisor(spec.Name); rec == nil || rec.Status == sup.StatusStopped {
			unplaceable = state.Overcommits(spec)
		}
	})
	if len(unplaceable) == 0 {
		return nil
	}
	return s.node.preflight.Check(ctx, unplaceable).Problem
}
