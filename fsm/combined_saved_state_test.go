package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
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

// These coverage marks record that an earlier format has deleted a key.
const (
	lostBeforeFormat7 = "a key lost its state"
	lostInFormat7     = "a key lost its state with its supervisor"
)

// savedStateSurvives checks that a checkpoint or an alarm changes only through a write, or for a reason that
// cluster versions before 12 allow; from then on, stateLasts allows fewer. It also checks that keys with state
// return. checkpointsSurvive is stricter about declared children, and messagesSurvive covers messages.
func savedStateSurvives(g *scenario, e Entry) func(Applied) {
	t := g.s.trees.Get(appName)
	if t == nil {
		return nil
	}
	protected, since, omitted := savedStates(g.s), g.s.history.newest, keySet{}
	for k := range protected {
		if g.mayBeDeleted(t, k, e) {
			delete(protected, k)
		}
		omitted[k] = g.isOmitted(t, k, e)
	}
	enforced, retainsKeys := feature.SavedState.In(g.firstVersion), g.s.has(feature.RetainedKeys)
	updateLeftovers, retained := g.trackLeftovers(t, e), slices.Collect(t.removed.keys())
	return func(Applied) {
		updateLeftovers()
		after := savedStates(g.s)
		for k, was := range protected {
			isLost := func(kept *Kept) bool { return !containsState(after[k], kept) && !g.isSuperseded(retained, kept, was) }
			if !slices.ContainsFunc(was, isLost) {
				continue
			}
			events, _, _ := g.s.Events(since, 1000)
			evicted := slices.ContainsFunc(events, func(e sup.Event) bool { return e.Type == sup.EventCheckpointsEvicted })
			switch keyed := isKey(&Child{Key: k}); {
			case !keyed && (evicted || omitted[k]):
				// The limit was reached (live-change.md, Retention limit), or an apply omits the child (saved-state.md).
			case !enforced: // earlier formats delete more (see docs/operating/upgrading.md)
				g.cover(lostBeforeFormat7, keyed)
			case !retainsKeys && (evicted || omitted[k]): // so does format 7
				g.cover(lostInFormat7, true)
			default:
				g.Fatalf("%s lost its saved state", k)
			}
		}
		if enforced {
			g.checkKeysHaveReturned()
		}
	}
}

// trackLeftovers returns a function that updates g.leftovers after e. They are the checkpoints of the
// template children whose first start has failed during an apply.
func (g *scenario) trackLeftovers(t *tree, e Entry) (update func()) {
	var starting []*Child
	if len(g.appliedManifests(t, e)) > 0 {
		starting = g.slots(func(c *Child) bool {
			return g.s.Supervisor(c.Key.Supervisor).hasTemplate() && g.mayFailFirstStart(c, e)
		})
		for _, c := range e.Commands {
			if c.Activate != nil && g.s.Child(c.Activate.Key) == nil { // the new key may fail at once
				starting = append(starting, &Child{Key: c.Activate.Key})
			}
		}
	}
	return func() {
		for _, c := range starting {
			g.leftovers[c.Key] = true
		}
		now := cmp.Or(g.s.trees.Get(appName), &tree{})
		for k := range g.leftovers {
			if d := cmp.Or(now.detached.Get(k), now.shelved.Get(k)); d == nil || d.Record != nil {
				delete(g.leftovers, k)
			}
		}
	}
}

func containsState(all []*Kept, want *Kept) bool {
	return slices.ContainsFunc(all, func(is *Kept) bool {
		return bytes.Equal(is.State, want.State) && bytes.Equal(is.Alarms.Bytes(), want.Alarms.Bytes())
	})
}

func (g *scenario) cover(mark string, reached bool) {
	if g.covered != nil && reached {
		g.covered[mark] = true
	}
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
		if g.leftovers[d.Key] {
			continue // its first start failed during an apply (saved-state.md, What deletes state)
		}
		if isKey(&Child{Key: d.Key}) && d.Kept != nil && (!d.Kept.NoState || d.Kept.Alarms != nil) && template(d.Key.Supervisor) != nil {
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

// mayBeDeleted reports whether e writes the checkpoint of k, or gives a listed reason to delete it.
func (g *scenario) mayBeDeleted(t *tree, k sup.Key, e Entry) bool {
	rec := g.s.Supervisor(appName)
	writesOrResets := func(c Command) bool {
		return c.Checkpoint != nil && c.Checkpoint.Key == k || c.PurgeSupervisor != nil || c.StartSupervisor != nil && !c.StartSupervisor.KeepData
	}
	unfinished := rec.starting() || rec.stopping() && rec.Op.Problem != nil
	if slices.ContainsFunc(e.Commands, writesOrResets) || unfinished && !t.continues() || g.isInEarlierRerun(t, k) {
		return true // a write (S60), a purge (S37) or a Start (saved-state.md, What deletes state)
	}
	keyed, applied := isKey(&Child{Key: k}), g.appliedManifests(t, e)
	for _, m := range applied {
		if !keyed && (t.Completed || len(e.Commands) > 1 && rec.Spec.AutoShutdown.Stops(false)) {
			return true // the apply follows an auto-shutdown (saved-state.md, What deletes state)
		}
		if slices.ContainsFunc(specsOnPath(m, k), func(c *sup.ChildSpec) bool { return c != nil && c.Restart == sup.Temporary }) {
			return true // the apply makes it temporary, so it is removed when it exits (S3)
		}
	}
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		c := g.s.Child(at)
		switch {
		case g.terminating[at], c != nil && g.mayEndForGood(c, e):
			return true // it or a sub-supervisor above it is removed (S32)
		case g.mayFailFirstStart(c, e) && (at == k || !keyed || !g.s.has(feature.RetainedKeys)):
			return true // a failed first start leaves nothing behind but the keys below it (S31)
		case c == nil && g.leftovers[at]:
			return true // its first start failed during an apply, which defers the deletion (saved-state.md)
		case c == nil && slices.ContainsFunc(e.Commands, func(c Command) bool { return addsTemporary(c.StartChild) }):
			return true // the key may return to a temporary supervisor or template, and exit at once (S3)
		case !keyed && at.Supervisor != appName && (t.manifest() == nil || findSpec(t.manifest(), at) == nil):
			return true // a sub-supervisor starts again without it (saved-state.md, Returning children)
		}
	}
	return false
}

func addsTemporary(c *StartChild) bool {
	return c != nil && c.Spec != nil && c.Spec.Restart == sup.Temporary
}

// isOmitted reports whether an apply that may end in e has no place for k.
func (g *scenario) isOmitted(t *tree, k sup.Key, e Entry) bool {
	return slices.ContainsFunc(g.appliedManifests(t, e), func(m *sup.Spec) bool {
		specs := specsOnPath(m, k) // a per-node member is removed with its node (placement.md, Run a child on every node)
		return slices.Contains(specs, nil) || specs[0].PerNode || specs[0].Supervisor != nil
	})
}

// appliedManifests returns the manifests whose apply may end in e.
func (g *scenario) appliedManifests(t *tree, e Entry) (all []*sup.Spec) {
	if t.Pending != nil && t.startMode() != startKeep {
		all = append(all, t.Pending)
	}
	for held := range g.s.supervisors.Get(appName).specs(queuedManifests) {
		all = append(all, held.manifest)
	}
	for _, c := range e.Commands {
		if c.Rollback != nil {
			c.ApplyManifest, _ = g.s.resolveRollback(c.Rollback)
		}
		if c.ApplyManifest != nil && c.ApplyManifest.Spec.Name == appName {
			all = append(all, &c.ApplyManifest.Spec)
		}
	}
	return all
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

// mayFailFirstStart reports whether the first start of c may fail in e. A missing child may be added and
// fail at once.
func (g *scenario) mayFailFirstStart(c *Child, e Entry) bool {
	if c == nil {
		return slices.ContainsFunc(e.Commands, func(c Command) bool { return c.StartChild != nil })
	}
	rec := g.s.Supervisor(c.Key.Supervisor)
	return !c.Started() && !c.Recovering && !rec.starting() && !rec.stopping()
}

// runsAsTemporary reports whether c is temporary, or becomes so when it is activated with the current template.
func (g *scenario) runsAsTemporary(c *Child) bool {
	template := g.s.Supervisor(c.Key.Supervisor).governingSpec().ChildTemplate
	return c.Spec.Restart == sup.Temporary || c.passive() && template != nil && template.Restart == sup.Temporary
}

// mayEndForGood reports whether c may be removed, and its checkpoint with it.
func (g *scenario) mayEndForGood(c *Child, e Entry) bool {
	rec := g.s.Supervisor(c.Key.Supervisor)
	exits := slices.ContainsFunc(e.Commands, func(cmd Command) bool {
		return cmd.Report != nil && cmd.Report.Key == c.Key && cmd.Report.Reason != sup.ExitError
	})
	switch {
	case c.Why == WhyTerminate && !c.KeepsData:
		return true // it is being terminated (S32)
	case g.runsAsTemporary(c):
		return true // it is removed when it exits (S3)
	case c.Spec.PerNode:
		return true // it is removed with its node (placement.md, Run a child on every node)
	case rec.stopping():
		return false
	}
	return rec.hasTemplate() && c.Spec.Restart == sup.Transient && exits // it will not restart (S34)
}

// Apply reproduces the behavior of earlier releases for their formats, so the invariant must object.
func TestInvariantFindsLostKeysOfEarlierFormats(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	covered := coverage{}
	for seed := uint64(1); !covered[lostBeforeFormat7] || !covered[lostInFormat7]; seed++ {
		if seed > 1000 {
			t.Fatalf("a key was lost before format 7: %t; in format 7: %t", covered[lostBeforeFormat7], covered[lostInFormat7])
		}
		checkSeed(t, seed, covered)
	}
}
