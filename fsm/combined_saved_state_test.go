package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		{3, (*scenario).saveNestedKey},
		{2, (*scenario).stopAndStart},
		onChild(3, placedChild, func(_ *scenario, c *Child) *Command {
			return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError, RolledBack: true}}
		}),
		onChild(2, func(c *Child) bool { return c.Returned }, func(g *scenario, c *Child) *Command {
			g.submit(0, g.request(Command{StartChild: &StartChild{Supervisor: c.Key.Supervisor, Spec: c.ownSpec()}}))
			return nil
		}),
	},
	invariant: savedStateSurvives,
})

// complete submits a request and lets the cluster work on it.
func (g *scenario) complete(c Command) {
	g.submit(0, g.request(c))
	for n := 0; n < 20 && g.makeProgress(); n++ {
	}
}

// saveNestedKey gives a key a checkpoint or an alarm. It may first declare or add a supervisor for it.
func (g *scenario) saveNestedKey() *Command {
	keys := sup.ChildSpec{ID: "keys", Supervisor: &sup.Spec{Strategy: sup.SimpleOneForOne, ChildTemplate: new(g.worker(""))}}
	rec := g.anySupervisor()
	if rec == nil {
		return nil
	}
	k := key(rec.Name.Sub(keys.ID), oneOf[sup.ChildID](g, "alice", "bob"))
	next := g.file.Clone()
	next.Children = append(next.Children, keys)
	switch {
	case rec.simple():
		k.Supervisor = rec.Name
	case rec.Name == appName && !g.oneIn(3) && len(next.WithDefaults().Validate()) == 0:
		g.file = next
		g.complete(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(next)}})
	default:
		g.complete(Command{StartChild: &StartChild{Supervisor: rec.Name, Spec: new(keys.WithDefaults())}})
	}
	g.complete(Command{Activate: &Activate{Key: k, Create: true}})
	if g.oneIn(3) {
		return &Command{Checkpoint: &Checkpoint{Key: k, Alarms: &Alarms{Due: 1, Data: []byte("alarm")}, OnlyAlarms: true}}
	}
	return &Command{Checkpoint: &Checkpoint{Key: k, State: fmt.Append(nil, g.s.index)}}
}

// stopAndStart stops the app and starts it in one of the ways that keep its keys.
func (g *scenario) stopAndStart() *Command {
	t := g.s.trees.Get(appName)
	if t.manifest() == nil {
		return nil
	}
	g.complete(Command{StopSupervisor: &StopSupervisor{Name: appName}})
	return g.request(oneOf(g,
		Command{ResumeSupervisor: &ResumeSupervisor{Name: appName}},
		Command{StartSupervisor: &StartSupervisor{Spec: *t.manifest(), KeepData: true}},
		Command{ApplyManifest: &ApplyManifest{Spec: *t.manifest()}},
		Command{Rollback: &Rollback{Name: appName, Revision: t.Revisions[0].Number}}))
}

// savedStates returns the checkpoints of the app that have a state or an alarm.
func savedStates(s *State) map[sup.Key]*Kept {
	all := map[sup.Key]*Kept{}
	for k := range storedCheckpoints(s) {
		kept, _ := s.Checkpoint(k)
		if t := s.trees.Get(appName); t != nil {
			kept = cmp.Or(t.shelved.Get(k), t.detached.Get(k), &detachedCheckpoint{Kept: kept}).Kept
		}
		if within(k.Supervisor, appName) && kept != nil && (!kept.NoState || kept.Alarms != nil) {
			all[k] = kept
		}
	}
	return all
}

// lostBeforeFormat7 is the coverage mark of a key that an earlier format has deleted.
const lostBeforeFormat7 = "a key lost its state"

// savedStateSurvives checks that a checkpoint or an alarm changes only through a write, or for a reason
// in docs/reference/saved-state.md. It also checks that keys with state return. checkpointsSurvive is
// stricter about declared children, and messagesSurvive covers messages.
func savedStateSurvives(g *scenario, e Entry) func(Applied) {
	t := g.s.trees.Get(appName)
	if t == nil {
		return nil
	}
	protected, since := savedStates(g.s), g.s.history.newest
	for k := range protected {
		if g.mayBeDeleted(t, k, e) {
			delete(protected, k)
		}
	}
	return func(Applied) {
		enforced, after := feature.SavedState.In(g.firstVersion), savedStates(g.s)
		for k, was := range protected {
			if is := after[k]; is != nil && bytes.Equal(is.State, was.State) && bytes.Equal(is.Alarms.Bytes(), was.Alarms.Bytes()) {
				continue
			}
			events, _, _ := g.s.Events(since, 1000)
			switch {
			case slices.ContainsFunc(events, func(e sup.Event) bool { return e.Type == sup.EventCheckpointsEvicted }):
				// The limit was reached (live-change.md, Retention limit).
			case enforced: // earlier formats delete more (saved-state.md, Before the cluster is upgraded)
				g.Fatalf("%s lost its saved state", k)
			case g.covered != nil && isKey(&Child{Key: k}):
				g.covered[lostBeforeFormat7] = true
			}
		}
		for k := range after {
			rec, now := g.s.Supervisor(k.Supervisor), g.s.trees.Get(appName)
			if enforced && isKey(&Child{Key: k}) && rec != nil && rec.simple() && rec.Status == sup.StatusRunning && now.detached.Get(k) != nil {
				g.Fatalf("%s has not returned", k)
			}
		}
	}
}

// mayBeDeleted reports whether e writes the checkpoint of k, or gives a listed reason to delete it.
func (g *scenario) mayBeDeleted(t *tree, k sup.Key, e Entry) bool {
	rec := g.s.Supervisor(appName)
	writesOrResets := func(c Command) bool {
		return c.Checkpoint != nil && c.Checkpoint.Key == k || c.PurgeSupervisor != nil || c.StartSupervisor != nil && !c.StartSupervisor.KeepData
	}
	unfinished := rec.starting() || rec.stopping() && rec.Op.Problem != nil
	if slices.ContainsFunc(e.Commands, writesOrResets) || unfinished && !t.Resuming && !t.Keeping && !t.Applying {
		return true // a write (S60), a purge (S37) or a Start (saved-state.md, What survives what)
	}
	keyed, applied := isKey(&Child{Key: k}), g.appliedManifests(t, e)
	for _, m := range applied {
		if !hasLastingPlace(m, k) || !keyed && (t.Completed || len(e.Commands) > 1 && rec.Spec.AutoShutdown.Stops(false)) {
			return true // the apply omits it, or follows an auto-shutdown (saved-state.md, What survives what)
		}
	}
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		c := g.s.Child(at)
		switch {
		case g.terminating[at], c != nil && g.mayEndForGood(c, e):
			return true // it or a sub-supervisor above it is removed (S32)
		case c == nil && slices.ContainsFunc(e.Commands, func(c Command) bool { return c.StartChild != nil }):
			return true // its first start may fail at once, which leaves nothing behind (S31)
		case !keyed && at.Supervisor != appName && (t.manifest() == nil || findSpec(t.manifest(), at) == nil):
			return true // a sub-supervisor starts again without it (saved-state.md, What survives what)
		}
	}
	return false
}

// appliedManifests returns the manifests whose apply may end in e.
func (g *scenario) appliedManifests(t *tree, e Entry) (all []*sup.Spec) {
	if t.Pending != nil && !t.Keeping {
		all = append(all, t.Pending)
	}
	for held := range g.s.supervisors.Get(appName).specs(queuedManifests) {
		all = append(all, held.manifest)
	}
	for _, c := range e.Commands {
		if c.Rollback != nil {
			c.ApplyManifest, _ = g.s.ResolveRollback(c.Rollback)
		}
		if c.ApplyManifest != nil && c.ApplyManifest.Spec.Name == appName {
			all = append(all, &c.ApplyManifest.Spec)
		}
	}
	return all
}

// hasLastingPlace reports whether m declares the worker k or its template, and nothing above it is
// temporary (S3) or removed with its node (placement.md, Run a child on every node).
func hasLastingPlace(m *sup.Spec, k sup.Key) bool {
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		spec := findSpec(m, at)
		if parent := nestedSpec(m, at.Supervisor); parent != nil && (isKey(&Child{Key: at}) || at.Child.IsGenerated()) {
			spec = parent.ChildTemplate
		}
		if spec == nil || spec.PerNode || spec.Restart == sup.Temporary || at == k && spec.Supervisor != nil {
			return false
		}
	}
	return true
}

// mayEndForGood reports whether c may be removed, and its checkpoint with it.
func (g *scenario) mayEndForGood(c *Child, e Entry) bool {
	rec := g.s.Supervisor(c.Key.Supervisor)
	exits := slices.ContainsFunc(e.Commands, func(cmd Command) bool {
		return cmd.Report != nil && cmd.Report.Key == c.Key && cmd.Report.Reason != sup.ExitError
	})
	switch {
	case c.Why == WhyTerminate:
		return true // it is being terminated (S32)
	case c.Spec.Restart == sup.Temporary:
		return true // it is removed when it exits (S3)
	case c.Spec.PerNode:
		return true // it is removed with its node (placement.md, Run a child on every node)
	case rec.stopping():
		return false
	case !c.Started() && !c.Recovering && !rec.starting():
		return true // a failed first start leaves nothing behind (S31)
	}
	return rec.simple() && c.Spec.Restart == sup.Transient && exits // it will not restart (S34)
}

// Apply reproduces the behavior of earlier releases for their formats, so the invariant must object.
func TestInvariantFindsLostKeysOfEarlierFormats(t *testing.T) {
	covered := coverage{}
	for seed := uint64(1); !covered[lostBeforeFormat7]; seed++ {
		if seed > 400 {
			t.Fatal("no scenario has lost a key")
		}
		checkScenario(t, seed, covered)
	}
}
