package fsm

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		{2, (*scenario).omitChild},
		onChild(2, func(c *Child) bool { return isKey(c) && placedChild(c) }, func(_ *scenario, c *Child) *Command {
			return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitNormal}}
		}),
	},
	invariant: stateLasts,
})

// omitChild gives a declared child a checkpoint, applies the manifest without it, and may apply it again.
func (g *scenario) omitChild() *Command {
	whole, next := g.file.Clone(), g.file.Clone()
	if len(next.Children) < 2 {
		return nil
	}
	last := next.Children[len(next.Children)-1]
	next.Children = next.Children[:len(next.Children)-1]
	if len(next.WithDefaults().Validate()) > 0 {
		return nil
	}
	g.submit(0, &Command{Checkpoint: &Checkpoint{Key: key(appName, last.ID), State: []byte("omitted")}})
	g.file = next
	g.complete(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(next)}})
	if g.oneIn(2) {
		return nil
	}
	g.file = whole
	return g.request(Command{ApplyManifest: &ApplyManifest{Spec: g.prepared(whole)}})
}

// These coverage marks record that format 11 has deleted state without a request.
const (
	checkpointLostInFormat11 = "a checkpoint was lost in format 11"
	argumentLostInFormat11   = "an argument was lost in format 11"
)

// stateLasts checks the rule of docs/internals/saved-state.md: state belongs to its path until someone deletes it.
// Whatever disappears must have been overwritten, or deleted for a cause that was true when Apply announced it.
func stateLasts(g *scenario, e Entry) func(Applied) {
	g.trackTerminations(e)
	before, arguments := savedStates(g.s), keysWithArguments(g.s)
	inFirstStart, enforced := g.pathsInFirstStart(), g.s.has(feature.LastingState)
	// The paths whose checkpoints may be deleted, and those whose keys may lose their arguments.
	deletable, finished := keySet{}, keySet{}
	for k := range arguments {
		c := g.s.Child(k)
		// A start holds on to the former records of its keys until it ends (saved-state.md, What deletes state).
		finished[k] = c != nil && c.NewArgs || g.hasFinishedInStart(k) || g.terminating[k]
	}
	g.s.observeDeletion = func(d deletion) {
		switch {
		case g.isJustified(d, e):
			deletable[d.path] = true
		case d.cause == causeRemoved && d.child != nil && d.child.Spec.Restart == sup.Transient, d.cause == causeFirstStart:
			finished[d.path] = true
		}
		for k := range before {
			// A failed first start leaves nothing new behind (S31).
			deletable[k] = deletable[k] || d.cause == causeFirstStart && g.provisional[k] && (keySet{d.path: true}).covers(k)
		}
	}
	begunEarlier := g.pathsOfEarlierFormat()
	report := func(mark string, k sup.Key) {
		if enforced && !begunEarlier.covers(k) {
			g.Fatalf("%s lost state without a request: %s", k, mark)
		}
		if g.covered != nil && g.s.version == int(feature.LastingState)-1 {
			g.covered[mark] = true
		}
	}
	return func(applied Applied) {
		g.s.observeDeletion = nil
		after, argumentsAfter := savedStates(g.s), keysWithArguments(g.s)
		for k, was := range before {
			isLost := func(kept *Kept) bool { return !containsState(after[k], kept) }
			if slices.ContainsFunc(was, isLost) && !deletable.covers(k) && !isWritten(k, e, applied) {
				report(checkpointLostInFormat11, k)
			}
		}
		for k := range arguments {
			if !argumentsAfter[k] && !deletable.covers(k) && !finished.covers(k) {
				report(argumentLostInFormat11, k)
			}
		}
		g.trackProvisional(before, after, inFirstStart)
	}
}

// covers reports whether the set has k, a child above it, or its tree.
func (set keySet) covers(k sup.Key) bool {
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		if set[at] {
			return true
		}
	}
	return set[sup.Key{Supervisor: TopLevel(k.Supervisor)}]
}

// isJustified reports whether the manual allows d to delete everything at and below its path.
func (g *scenario) isJustified(d deletion, e Entry) bool {
	switch d.cause {
	case causeRemoved:
		return g.terminating.covers(d.path) || d.path.Child.IsGenerated() || d.child != nil && d.child.Spec.Restart == sup.Temporary
	case causeRequested:
		return g.terminating[d.path] || slices.ContainsFunc(e.Commands, func(c Command) bool {
			return c.PurgeSupervisor != nil && d.path == sup.Key{Supervisor: c.PurgeSupervisor.Name} ||
				c.Checkpoint != nil && c.Checkpoint.Forget && c.Checkpoint.Key == d.path
		})
	case causeSuperseded:
		newer := g.s.trees.Get(appName).detached.Get(d.path)
		return newer != nil && newer.Kept.isState()
	}
	return false
}

// retainedFor returns the checkpoint that the next child with a path and a behavior gets back, or nil.
func retainedFor(s *State, k sup.Key, behavior string) *Kept {
	for d := range cmp.Or(s.trees.Get(TopLevel(k.Supervisor)), &tree{}).removed.keys() {
		if d.Key == k && d.Record == nil && (d.Behavior == behavior || d.Behavior == "") {
			return d.Kept
		}
	}
	return nil
}

// isWritten reports whether an accepted command of e has written the state at k.
func isWritten(k sup.Key, e Entry, applied Applied) bool {
	return slices.ContainsFunc(acceptedCommands(e, applied), func(c Command) bool { return c.Checkpoint != nil && c.Checkpoint.Key == k })
}

// pathsOfEarlierFormat returns the paths at which a start, stop or removal is in progress that may have begun before
// version 12. They are not judged, because the operation keeps the rules under which it began.
func (g *scenario) pathsOfEarlierFormat() keySet {
	paths := keySet{}
	rec, t := g.s.Supervisor(appName), g.s.trees.Get(appName)
	if feature.LastingState.In(g.firstVersion) || rec == nil {
		return paths
	}
	paths[sup.Key{Supervisor: appName}] = t == nil || rec.stopping() && !t.Retains ||
		t.Stopped != nil && rec.Op != nil && (!t.continues() || t.Completed)
	for _, c := range g.slots(func(c *Child) bool { return c.Final || c.Why == WhyTerminate }) {
		paths[c.Key] = true
	}
	return paths
}

// hasFinishedInStart reports whether the key k has finished during the app's start, which holds on to the key's
// former record in case it fails.
func (g *scenario) hasFinishedInStart(k sup.Key) bool {
	rec := g.s.Supervisor(appName)
	return rec != nil && rec.starting() && g.s.Child(k) == nil && slices.ContainsFunc(rec.Ended, func(c *Child) bool {
		return c.Key == k && (c.Spec.Restart == sup.Temporary || c.Spec.Restart == sup.Transient && c.LastExit.Reason.Clean())
	})
}

// pathsInFirstStart returns the children that a failed start would remove with their subtrees, and the app
// if it would.
func (g *scenario) pathsInFirstStart() keySet {
	rec, t := g.s.Supervisor(appName), g.s.trees.Get(appName)
	isNew := rec != nil && (t == nil || !t.continues()) && (rec.starting() || rec.stopping() && rec.Op.Problem != nil)
	paths := keySet{{Supervisor: appName}: isNew}
	for sv := range g.s.supervisors.All() {
		for c := range sv.children.All() {
			paths[c.Key] = !c.Started() && !sv.record.starting()
		}
	}
	return paths
}

// trackProvisional maintains the paths whose state was created by a first start that has yet to succeed.
// wereStarting is the result of pathsInFirstStart before the entry.
func (g *scenario) trackProvisional(before, after map[sup.Key][]*Kept, wereStarting keySet) {
	starting := g.pathsInFirstStart()
	for k := range after {
		if len(after[k]) > len(before[k]) && (wereStarting.covers(k) || starting.covers(k)) {
			g.provisional[k] = true
		}
	}
	maps.DeleteFunc(g.provisional, func(k sup.Key, _ bool) bool { return after[k] == nil || !starting.covers(k) })
}

// keysWithArguments returns the keys of the app that have arguments of their own, wherever their records are.
func keysWithArguments(s *State) keySet {
	all, t := keySet{}, cmp.Or(s.trees.Get(appName), &tree{})
	add := func(n sup.Name, c *Child) {
		if k := key(n, c.ownSpec().ID); within(n, appName) && isKey(&Child{Key: k}) && c.Own > 1 {
			all[k] = true
		}
	}
	for sv := range s.supervisors.All() {
		for c := range sv.children.All() {
			add(sv.record.Name, c)
		}
		for i := 0; sv.record.Op != nil && i < len(sv.record.Op.Rest) && sv.record.hasTemplate(); i++ {
			unadded := &sv.record.Op.Rest[i]
			add(sv.record.Name, &Child{Spec: unadded, Own: 1 + len(unadded.Args) - len(sv.record.Spec.ChildTemplate.Args)})
		}
	}
	for _, c := range t.retained {
		add(appName, c)
	}
	for _, d := range slices.Concat(slices.Collect(t.detached.All()), slices.Collect(t.shelved.All()), slices.Collect(t.removed.keys())) {
		if d.Record != nil {
			add(d.Key.Supervisor, d.Record)
		}
	}
	return all
}

// Apply reproduces format 11, which makes it a mutant to which the invariant must object.
func TestInvariantFindsLostStateOfFormat11(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	covered := coverage{}
	for seed := uint64(1); !covered[checkpointLostInFormat11] || !covered[argumentLostInFormat11]; seed++ {
		if seed > 3000 {
			t.Fatalf("a checkpoint was lost: %t; an argument: %t", covered[checkpointLostInFormat11], covered[argumentLostInFormat11])
		}
		if chooseFirstVersion(newScenario(seed, nil)) == int(feature.LastingState)-1 {
			checkSeed(t, seed, covered)
		}
	}
}
