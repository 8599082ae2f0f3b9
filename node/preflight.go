package node

import (
	"context"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/preflight"
	sup "github.com/supnode/supnode/supervisor"
)

// preflightApply waits for the nodes to unpack a manifest's bundles and pull its images. It returns a
// problem if applying the manifest to a running supervisor is certain to fail, or if one of its containers
// cannot start. Retries are not checked, so they get the recorded outcome.
func (s *server) preflightApply(ctx context.Context, cmd fsm.Command) *sup.Problem {
	if cmd.StartChild != nil {
		return s.preflightStartChild(ctx, cmd)
	}
	apply := cmd.ApplyManifest
	if cmd.Rollback != nil { // if it cannot be resolved, Apply refuses it
		s.replica.FSM.View(func(state *fsm.State) { apply, _ = state.ResolveRollback(cmd.Rollback) })
	}
	if start := cmd.StartSupervisor; start != nil {
		apply = &fsm.ApplyManifest{Spec: start.Spec}
	}
	if apply == nil {
		return nil
	}
	var starts []fsm.Start
	running, hasBundles := false, len(apply.Spec.Bundles()) > 0
	hasImages := len(apply.Spec.Images()) > 0
	s.replica.FSM.View(func(state *fsm.State) {
		h := state.Supervisor(apply.Spec.Name)
		running = h != nil && h.Status == sup.StatusRunning
		if _, _, asked := state.Outcome(cmd.Request.Key); asked || !running && !hasBundles && !hasImages || running && cmd.StartSupervisor != nil {
			return
		}
		changes, _ := state.Changes(&apply.Spec)
		starts = state.Starts(&apply.Spec, changes, preflight.MaxChildren)
	})
	if hasBundles {
		s.bundles.Prefetch(ctx, starts)
	}
	if hasImages {
		s.images.Prefetch(ctx, starts)
	}
	if !running { // creating stops nothing
		starts = containerStarts(starts)
	}
	f := s.node.preflight.Check(ctx, starts)
	if f.Problem != nil {
		f.Problem.Detail += "; nothing was changed"
	}
	return f.Problem
}

// preflightStartChild waits for the nodes to unpack the bundles of a new child, and returns a problem
// if none of them can run it. Other reasons for a refusal are left to Apply.
func (s *server) preflightStartChild(ctx context.Context, cmd fsm.Command) *sup.Problem {
	var starts []fsm.Start
	s.replica.FSM.View(func(state *fsm.State) {
		rec, child := state.Supervisor(cmd.StartChild.Supervisor), cmd.StartChild.Spec
		if _, _, asked := state.Outcome(cmd.Request.Key); asked || rec == nil || rec.Status != sup.StatusRunning {
			return
		}
		if template := rec.Spec.ChildTemplate; template != nil {
			// The nodes keep a template's bundles, so later children need not wait for one that has just joined.
			if child != nil || rec.NextOrder > 0 && len(template.Bundles()) > 0 {
				return
			}
			child = new(template.Make(sup.NthChild(rec.NextOrder+1), cmd.StartChild.Args))
		}
		isContainer := cmd.StartChild.Spec != nil && len(child.Images()) > 0
		if child != nil && (len(child.Bundles()) > 0 || isContainer) && state.Child(sup.Key{Supervisor: rec.Name, Child: child.ID}) == nil {
			spec := sup.Spec{Name: rec.Name, Selector: rec.Spec.Selector, Children: []sup.ChildSpec{*child}}
			starts = state.Starts(&spec, []sup.Change{{Action: sup.ChangeStart, Child: child.ID}}, preflight.MaxChildren)
		}
	})
	if starts = slices.DeleteFunc(starts, func(st fsm.Start) bool { return len(st.Nodes) == 0 }); len(starts) == 0 {
		return nil
	}
	s.bundles.Prefetch(ctx, starts)
	return s.node.preflight.Check(ctx, starts).Problem
}

// preflightDryRun adds the preflight results to the answer of a dry run.
func (s *server) preflightDryRun(ctx context.Context, q Query, a *Answer) {
	var starts []fsm.Start
	s.replica.FSM.View(func(state *fsm.State) {
		starts = state.Starts(q.Manifest, a.Changes, preflight.MaxChildren)
		for _, d := range q.Manifest.Bundles() {
			if state.Bundle(d) == nil { // only a warning, since the upload may follow
				a.Apart = append(a.Apart, fsm.NotUploaded(d))
			}
		}
	})
	f := s.node.preflight.Check(ctx, starts)
	if f.Problem != nil && len(a.Changes) > 0 && a.Changes[0].Action == sup.ChangeCreate { // creating stops nothing, so only warn
		detail := f.Problem.Detail
		if f.Problem = s.node.preflight.Check(ctx, containerStarts(starts)).Problem; f.Problem == nil {
			f.Warnings = append([]string{detail}, f.Warnings...)
		}
	}
	if p := s.checkMemory(ctx, q.Manifest); p != nil {
		f = preflight.Result{Problem: p}
	}
	if f.Problem == nil {
		f.Problem = s.checkPorts(ctx, q.Manifest.Name, q.Manifest, true)
	}
	a.Fails, a.Apart = f.Problem, append(a.Apart, f.Warnings...)
}

// unfitStarts lets the server, which is created before n.preflight, check the targets of moves.
func (n *Node) unfitStarts(ctx context.Context, starts []fsm.Start) []bool {
	return n.preflight.Unfit(ctx, starts)
}
