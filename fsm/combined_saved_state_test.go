package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		{3, (*scenario).saveNestedKey},
		{2, (*scenario).stopAndStart},
		{2, (*scenario).removeKeys},
		{1, (*scenario).deleteRetainedKey},
		onChild(1, (*Child).IsSupervisor, func(g *scenario, c *Child) *Command {
			stop := &StopSupervisor{Name: c.Key.Supervisor.Sub(c.Key.Child), KeepData: g.s.has(feature.RetainedKeys)}
			return g.request(Command{StopSupervisor: stop})
		}),
		onChild(3, placedChild, func(_ *scenario, c *Child) *Command {
			return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError, RolledBack: true}}
		}),
		onChild(2, func(c *Child) bool { return c.Returned }, func(g *scenario, c *Child) *Command {
			g.submit(0, g.request(Command{StartChild: &StartChild{Supervisor: c.Key.Supervisor, Spec: c.ownSpec()}}))
			return nil
		}),
	},
	invariant: stateReturns,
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
	case rec.hasTemplate():
		k.Supervisor = rec.Name
	case rec.Name == appName && !g.oneIn(3) && len(next.WithDefaults().Validate()) == 0:
		g.file = next
		g.complete(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(next)}})
	default:
		g.complete(Command{StartChild: &StartChild{Supervisor: rec.Name, Spec: new(keys.WithDefaults())}})
	}
	g.complete(Command{Activate: &Activate{Key: k, Create: true, Args: subset(g, [][]byte{[]byte(`"x"`)})}})
	if g.oneIn(4) {
		return nil
	}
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

// removeKeys applies the manifest without the supervisor that saveNestedKey declares.
func (g *scenario) removeKeys() *Command {
	next := g.file.Clone()
	next.Children = slices.DeleteFunc(next.Children, func(c sup.ChildSpec) bool { return c.ID == "keys" })
	if len(next.Children) == len(g.file.Children) || len(next.WithDefaults().Validate()) > 0 {
		return nil
	}
	g.file = next
	return g.request(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(next)}})
}

// deleteRetainedKey terminates a retained key or its path, or deletes its checkpoint.
func (g *scenario) deleteRetainedKey() *Command {
	t := g.s.trees.Get(appName)
	if t == nil || t.removed.Len() == 0 {
		return nil
	}
	k := oneOf(g, slices.Collect(t.removed.keys())...).Key
	if g.oneIn(3) {
		return &Command{Checkpoint: &Checkpoint{Key: k, Forget: true}}
	}
	path, nested := k.Supervisor.Parent()
	if !nested {
		path = k
	}
	return g.request(Command{TerminateChild: &TerminateChild{Key: oneOf(g, k, path)}})
}

// savedStates returns the checkpoints of the app that have a state or an alarm. A path has several if keys
// of other behaviors are retained there.
func savedStates(s *State) map[sup.Key][]*Kept {
	all, t := map[sup.Key][]*Kept{}, cmp.Or(s.trees.Get(appName), &tree{})
	add := func(k sup.Key, kept *Kept) {
		if within(k.Supervisor, appName) && kept != nil && (!kept.NoState || kept.Alarms != nil) {
			all[k] = append(all[k], kept)
		}
	}
	for k := range storedCheckpoints(s) {
		var kept *Kept
		if c := s.Child(k); c != nil {
			kept = c.Kept
		}
		shelved := t.shelved.Get(k)
		if shelved != nil && !shelved.Kept.isState() { // the child of the start may have claimed retained state
			shelved = nil
		}
		add(k, cmp.Or(shelved, t.detached.Get(k), &detachedCheckpoint{Kept: kept}).Kept)
	}
	for d := range t.removed.keys() {
		add(d.Key, d.Kept)
	}
	return all
}

// stateReturns checks that state which waits at a path goes to the next child there.
func stateReturns(g *scenario, _ Entry) func(Applied) {
	return func(Applied) {
		if feature.SavedState.In(g.firstVersion) {
			g.checkKeysHaveReturned()
		}
		if g.s.has(feature.LastingState) {
			g.checkCheckpointsHaveReturned()
		}
	}
}

func containsState(all []*Kept, want *Kept) bool {
	return slices.ContainsFunc(all, func(is *Kept) bool {
		return bytes.Equal(is.State, want.State) && bytes.Equal(is.Alarms.Bytes(), want.Alarms.Bytes())
	})
}

// checkKeysHaveReturned checks that no key waits for a template that is running.
func (g *scenario) checkKeysHaveReturned() {
	t := cmp.Or(g.s.trees.Get(appName), &tree{})
	template := func(n sup.Name) *sup.ChildSpec {
		if rec := g.s.Supervisor(n); rec != nil && rec.Status == sup.StatusRunning {
			return rec.Spec.ChildTemplate
		}
		return nil
	}
	for d := range t.detached.All() {
		// A key whose first start has failed during an apply has no record (saved-state.md, What deletes state).
		if d.Record != nil && isKey(&Child{Key: d.Key}) && d.Kept.isState() && template(d.Key.Supervisor) != nil {
			g.Fatalf("the checkpoint of the key %s is still detached, want the key to have returned", d.Key)
		}
	}
	// Not judged: the keys that a Start has left alone, which may have been accepted before the upgrade.
	startsAnew := g.firstVersion < int(feature.LastingState) && t.Stopped != nil && !t.continues()
	leftAlone := keySet{}
	for d := range t.removed.keys() {
		if spec := template(d.Key.Supervisor); spec != nil && d.Record != nil && spec.Behavior == d.Record.Spec.Behavior {
			if leftAlone[d.Key] = true; !startsAnew && !g.leftAlone[d.Key] {
				g.Fatalf("the retained key %s has not returned", d.Key)
			}
		}
	}
	g.leftAlone = leftAlone
}

// checkCheckpointsHaveReturned checks that no worker lacks the checkpoint that is stored for it, and that the
// eviction of orphans cannot delete one, also just after an upgrade.
func (g *scenario) checkCheckpointsHaveReturned() {
	t := cmp.Or(g.s.trees.Get(appName), &tree{})
	for d := range t.removed.keys() {
		c := g.s.Child(d.Key)
		if d.Record == nil && c != nil && c.Kept == nil && !c.IsSupervisor() && c.Spec.Behavior == d.Behavior && c.Phase != Unplaced {
			g.Fatalf("%s has returned without its retained checkpoint", d.Key)
		}
	}
	for d := range t.detached.All() {
		if c := g.s.Child(d.Key); c != nil && !c.IsSupervisor() && d.Kept != nil {
			g.Fatalf("%s exists, but its checkpoint is detached", d.Key)
		}
		if d.Orphan && d.Kept.isState() {
			g.Fatalf("the checkpoint of %s can be evicted", d.Key)
		}
	}
}

// specsOnPath returns the spec or template that m has for k and for each of its ancestors, or nil for each
// that it lacks.
func specsOnPath(m *sup.Spec, k sup.Key) (specs []*sup.ChildSpec) {
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		spec := findSpec(m, at)
		if parent := nestedSpec(m, at.Supervisor); parent != nil && (isKey(&Child{Key: at}) || at.Child.IsGenerated()) {
			spec = parent.ChildTemplate
		}
		specs = append(specs, spec)
	}
	return specs
}
