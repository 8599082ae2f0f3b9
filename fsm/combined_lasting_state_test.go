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

// stateLasts checks the rule of docs/internals/saved-state.md: state belongs to its path until someone deletes it,
// and the next child with that path and behavior gets it back.
func stateLasts(g *scenario, e Entry) func(Applied) {
	g.trackTerminations(e)
	t := g.s.trees.Get(appName)
	if t == nil {
		clear(g.provisional)
		return func(Applied) { // an upgrade from a version without trees may come during a first start
			if g.s.trees.Get(appName) != nil {
				g.trackProvisional(nil, savedStates(g.s), nil)
			}
		}
	}
	before, arguments := savedStates(g.s), keysWithArguments(g.s)
	deletable, finishing := keySet{}, keySet{}
	for _, k := range slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(arguments)) {
		deletable[k] = g.isDeletionAllowed(t, k, e)
		c := g.s.Child(k)
		// A key finishes, or its first start with those arguments fails (saved-state.md, What deletes state).
		finishing[k] = c != nil && (g.mayEndForGood(c, e) || c.NewArgs) || g.mayFailFirstStart(c, e) || g.hasFinishedInStart(k)
	}
	retained := slices.Collect(t.removed.keys())
	inFirstStart, enforced := g.pathsInFirstStart(), g.s.has(feature.LastingState)
	report := func(mark string, k sup.Key) {
		if enforced {
			g.Fatalf("%s lost state without a request: %s", k, mark)
		}
		g.cover(mark, g.firstVersion == int(feature.LastingState)-1)
	}
	return func(applied Applied) {
		after, argumentsAfter := savedStates(g.s), keysWithArguments(g.s)
		for k := range deletable {
			hasLastExited := k.Child.IsGenerated() && g.s.Child(k) == nil
			deletable[k] = deletable[k] || hasLastExited || isWrittenOrPurged(k, e, applied)
		}
		for k, was := range before {
			exempt := deletable[k] || g.provisional[k] // a failed first start leaves nothing new behind (S31)
			isLost := func(kept *Kept) bool { return !containsState(after[k], kept) && !g.isSuperseded(retained, kept, was) }
			if !exempt && slices.ContainsFunc(was, isLost) {
				report(checkpointLostInFormat11, k)
			}
		}
		// The keys of an app whose first start has failed are as new as the app (saved-state.md, What deletes state).
		undone := inFirstStart[sup.Key{}] && g.s.trees.Get(appName) == nil
		for k := range arguments {
			if !argumentsAfter[k] && !deletable[k] && !finishing[k] && !undone {
				report(argumentLostInFormat11, k)
			}
		}
		g.trackProvisional(before, after, inFirstStart)
		if enforced {
			g.checkCheckpointsHaveReturned()
		}
	}
}

// isSuperseded reports whether kept was retained, and another of its path's checkpoints is now retained for the same
// behavior (saved-state.md, Retained state).
func (g *scenario) isSuperseded(retained []*detachedCheckpoint, kept *Kept, ofPath []*Kept) bool {
	i := slices.IndexFunc(retained, func(d *detachedCheckpoint) bool { return d.Kept == kept })
	if i < 0 {
		return false
	}
	now := retainedFor(g.s, retained[i].Key, retained[i].Behavior)
	if c := g.s.Child(retained[i].Key); now == nil && c != nil && !c.Started() && c.Spec.Behavior == retained[i].Behavior {
		now = c.Kept // a new child has got it back in the same entry
	}
	return now != nil && containsState(ofPath, now)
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

// isWrittenOrPurged reports whether an accepted command of e has written the state at k, or purged its tree.
func isWrittenOrPurged(k sup.Key, e Entry, applied Applied) bool {
	return slices.ContainsFunc(acceptedCommands(e, applied), func(c Command) bool {
		return c.Checkpoint != nil && c.Checkpoint.Key == k || c.PurgeSupervisor != nil && within(k.Supervisor, c.PurgeSupervisor.Name)
	})
}

// isDeletionAllowed reports whether a termination or the exit of a temporary child may delete the state at k in e.
func (g *scenario) isDeletionAllowed(t *tree, k sup.Key, e Entry) bool {
	if g.firstVersion < int(feature.LastingState) && t.Stopped != nil && !t.continues() && g.s.Supervisor(appName).Op != nil {
		return true // Not judged: a Start that may have been accepted before the upgrade.
	}
	if g.isInEarlierRerun(t, k) {
		return true // Not judged: what began in an earlier format.
	}
	if g.s.Supervisor(appName).stopping() && !t.Retains {
		return true // Not judged: a stop that began before version 3, which retains nothing.
	}
	isTemporary := func(c *sup.ChildSpec) bool { return c != nil && c.Restart == sup.Temporary }
	manifests := g.appliedManifests(t, e)
	for _, c := range e.Commands {
		if c.StartSupervisor != nil {
			manifests = append(manifests, &c.StartSupervisor.Spec)
		}
	}
	for _, m := range manifests {
		if slices.ContainsFunc(specsOnPath(m, k), isTemporary) {
			return true // it may become temporary, and exit at once (S3)
		}
	}
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		switch c := g.s.Child(at); {
		case g.terminating[at], c != nil && g.runsAsTemporary(c):
			return true // it or a sub-supervisor above it is terminated (S32) or temporary (S3)
		case c == nil && slices.ContainsFunc(e.Commands, func(c Command) bool { return addsTemporary(c.StartChild) }):
			return true // so is the child that e adds
		case c != nil && g.firstVersion < int(feature.LastingState) && (c.Final || c.Why == WhyTerminate):
			return true // Not judged: a removal that may have begun before the upgrade.
		}
	}
	return false
}

// hasFinishedInStart reports whether the key k has finished during the app's start, which holds on to the key's
// former record in case it fails.
func (g *scenario) hasFinishedInStart(k sup.Key) bool {
	rec := g.s.Supervisor(appName)
	return rec.starting() && g.s.Child(k) == nil && slices.ContainsFunc(rec.Ended, func(c *Child) bool {
		return c.Key == k && (c.Spec.Restart == sup.Temporary || c.Spec.Restart == sup.Transient && c.LastExit.Reason.Clean())
	})
}

// isInEarlierRerun reports whether the start of a batch that had completed has set the checkpoint of k aside. It
// keeps either that one or the new one. Only cluster versions before 12 run such a batch from the beginning.
func (g *scenario) isInEarlierRerun(t *tree, k sup.Key) bool {
	return g.firstVersion < int(feature.LastingState) && t.Completed && t.shelved.Get(k) != nil
}

// pathsInFirstStart returns the children that a failed start would remove with their subtrees. The empty key
// stands for the app.
func (g *scenario) pathsInFirstStart() keySet {
	rec, t := g.s.Supervisor(appName), g.s.trees.Get(appName)
	paths := keySet{{}: t != nil && !t.continues() && (rec.starting() || rec.stopping() && rec.Op.Problem != nil)}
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
	isWithin := func(starting keySet, k sup.Key) bool {
		for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
			if starting[at] {
				return true
			}
		}
		return starting[sup.Key{}]
	}
	starting := g.pathsInFirstStart()
	for k := range after {
		if len(after[k]) > len(before[k]) && (isWithin(wereStarting, k) || isWithin(starting, k)) {
			g.provisional[k] = true
		}
	}
	maps.DeleteFunc(g.provisional, func(k sup.Key, _ bool) bool { return after[k] == nil || !isWithin(starting, k) })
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

// checkCheckpointsHaveReturned checks that no worker lacks the checkpoint that is retained for it.
func (g *scenario) checkCheckpointsHaveReturned() {
	t := cmp.Or(g.s.trees.Get(appName), &tree{})
	for d := range t.removed.keys() {
		c := g.s.Child(d.Key)
		if d.Record == nil && c != nil && c.Kept == nil && !c.IsSupervisor() && c.Spec.Behavior == d.Behavior && c.Phase != Unplaced {
			g.Fatalf("%s has returned without its retained checkpoint", d.Key)
		}
	}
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

var _ = addFeature(combinedFeature{invariant: noStateIsEvictable})

// noStateIsEvictable checks that the eviction of orphans cannot delete a checkpoint, also just after an upgrade.
func noStateIsEvictable(g *scenario, _ Entry) func(Applied) {
	return func(Applied) {
		for t := range g.s.trees.All() {
			for d := range t.detached.All() {
				if d.Orphan && d.Kept.isState() && g.s.has(feature.LastingState) {
					g.Fatalf("the checkpoint of %s can be evicted", d.Key)
				}
			}
		}
	}
}
