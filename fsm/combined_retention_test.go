package fsm

import (
	"maps"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		{4, func(g *scenario) *Command {
			return g.request(Command{ResumeSupervisor: &ResumeSupervisor{Name: appName}})
		}},
		{3, (*scenario).startKeepingData},
		{1, func(g *scenario) *Command {
			if g.oneIn(2) {
				return g.request(Command{Set: &Set{RetainedBytes: oneOf[int64](g, 1, 2000, 1<<20)}})
			}
			if g.oneIn(4) { // it is rarely stopped by chance
				g.submit(0, g.request(Command{StopSupervisor: &StopSupervisor{Name: appName}}))
				for n := 0; n < 20 && g.makeProgress(); n++ {
				}
			}
			return g.request(Command{PurgeSupervisor: &PurgeSupervisor{Name: appName}})
		}},
		{2, func(g *scenario) *Command {
			etag := oneOf(g, "", g.s.ETag(appName))
			return g.request(Command{Rollback: &Rollback{Name: appName, Revision: 1 + g.rng.Uint64N(3), IfMatch: etag,
				AllowDataLoss: g.s.version >= 6}})
		}},
		{3, func(g *scenario) *Command { // an operator gives every worker a checkpoint
			var all []*Command
			for _, c := range g.slots(func(c *Child) bool { return !c.IsSupervisor() && c.Kept == nil }) {
				all = append(all, &Command{Checkpoint: &Checkpoint{Key: c.Key, State: []byte("seed")}})
			}
			g.submit(0, all...)
			return nil
		}},
	},
	invariant: checkpointsSurvive,
})

// startKeepingData starts the stopped app from the next manifest, and checks that this deletes nothing.
func (g *scenario) startKeepingData() *Command {
	if g.s.version < 6 {
		return nil
	}
	if g.oneIn(4) {
		g.complete(Command{StopSupervisor: &StopSupervisor{Name: appName}})
	}
	start := &StartSupervisor{Spec: g.nextManifest(), Home: "n1", KeepData: true}
	if _, p := g.s.WithReturningChildren(&Command{StartSupervisor: start}, &start.Spec); p != nil {
		return nil
	}
	t := g.s.keptTree(startKeep, appName)
	g.submit(0, g.request(Command{StartSupervisor: start}))
	if t != nil && t.shelved.Len() > 0 {
		g.Fatalf("the start will delete %d checkpoints", t.shelved.Len())
	}
	return nil
}

// checkpointsSurvive checks that the checkpoint of a declared child disappears only for a reason that cluster versions
// before 12 allow (see stateLasts), and that a worker is never placed without its stored checkpoint.
func checkpointsSurvive(g *scenario, e Entry) func(Applied) {
	g.trackTerminations(e)
	t := g.s.trees.Get(appName)
	manifest := t.manifest()
	if manifest == nil {
		return nil
	}
	protected, states := storedCheckpoints(g.s), savedStates(g.s)
	for k := range protected {
		if !g.isPermanentPath(manifest, k, e) || states[k] == nil { // a record of sent messages alone is no state
			delete(protected, k)
		}
	}
	rec, since := g.s.Supervisor(appName), g.s.history.newest
	live := rec.Status == sup.StatusRunning
	// Start deletes checkpoints, except after too many restarts, and so does an apply after an
	// auto-shutdown (saved-state.md, What deletes state).
	resets := !live && (!t.inherits() && !rec.Exceeded || t.Completed)
	stopsAndStarts := live && len(e.Commands) > 1 // Not judged: the first command decides which row applies.
	if !t.inherits() && (rec.starting() || rec.stopping() && rec.Op.Problem != nil) {
		// A start is all or nothing (S12). If it fails, it discards the checkpoints that it saved, and
		// restores the shelved ones.
		maps.DeleteFunc(protected, func(k sup.Key, _ bool) bool { return t.shelved.Get(k) == nil })
	}
	// A failed first start leaves nothing new behind (S31).
	maps.DeleteFunc(protected, func(k sup.Key, _ bool) bool { return g.provisional[k] && g.s.has(feature.LastingState) })
	for _, set := range g.scaledSets(e) { // a scale deletes those of the replicas that it omits (saved-state.md)
		maps.DeleteFunc(protected, func(k sup.Key, _ bool) bool { return belongsToSet(k, set) })
	}
	keeping := t.startMode() == startKeep && len(rec.Queue) == 0 && len(e.Commands) == 1 // no queued apply follows in this entry
	last, pending := t.Revisions[len(t.Revisions)-1].Number, t.Pending
	newStarts := g.newStarts(t, e)
	return func(Applied) {
		now, after := g.s.trees.Get(appName), storedCheckpoints(g.s)
		for k := range after {
			if c := g.s.Child(k); c != nil && !c.IsSupervisor() && now != nil && now.detached.Get(k) != nil {
				g.Fatalf("%s exists, but its checkpoint is detached", k)
			}
		}
		for k := range protected {
			if after[k] {
				continue
			}
			events, _, _ := g.s.Events(since, 1000)
			emitted := func(typ sup.EventType) bool {
				return slices.ContainsFunc(events, func(e sup.Event) bool { return e.Type == typ && e.Supervisor == appName })
			}
			omits := func(r *revision) bool { return r.Number > last && !g.isPermanentPath(r.manifest(), k, e) }
			switch {
			case emitted(sup.EventCheckpointsEvicted):
				// The limit was reached (live-change.md, Retention limit).
			case slices.ContainsFunc(e.Commands, func(c Command) bool { return c.PurgeSupervisor != nil }):
				// The supervisor was purged (S37).
			case (resets || stopsAndStarts) && emitted(sup.EventSupervisorStarted):
				// A new supervisor has started (saved-state.md, What deletes state).
			case emitted(sup.EventSupervisorStarted) && slices.ContainsFunc(newStarts, func(m *sup.Spec) bool { return findSpec(m, k) == nil }):
				// After too many restarts, Start keeps only those of the children that it declares (saved-state.md).
				// It adds no revision if an apply takes over.
			case !keeping && slices.ContainsFunc(t.Revisions, omits):
				// An apply that omits the child has succeeded (saved-state.md). t has the entry's
				// revisions even if the entry went on to evict the tree.
			case g.appliedWithinEntry() && omits(t.Revisions[len(t.Revisions)-1]):
				// Such an apply has also ended the wait for the start of a Compose project (S12a).
			case t.Revisions[0].Number > last+1:
				// Not judged: a revision of this entry is already evicted (live-change.md, Retention limit).
			case g.exitedAsTemporary(k, e, pending, t.Pending):
				// A temporary child is removed when it exits (S3).
			default:
				g.Fatalf("%s lost its checkpoint", k)
			}
		}
	}
}

// newStarts returns the manifests of the starts without KeepData that may end in e.
func (g *scenario) newStarts(t *tree, e Entry) (manifests []*sup.Spec) {
	if g.s.Supervisor(appName).starting() && !t.continues() && t.Pending != nil {
		manifests = append(manifests, t.Pending)
	}
	for _, c := range e.Commands {
		if start := c.StartSupervisor; start != nil && start.Spec.Name == appName && !start.KeepData {
			manifests = append(manifests, &start.Spec)
		}
	}
	return manifests
}

// appliedWithinEntry reports whether an apply has begun and succeeded in the last entry.
func (g *scenario) appliedWithinEntry() bool {
	r := g.s.Supervisor(appName).Rollout
	return r != nil && r.ID == g.s.index && r.Kind == sup.RolloutApply && r.Status == sup.RolloutSucceeded
}

// exitedAsTemporary reports whether a child on k's path is gone after one of the given manifests,
// or one in e, made it temporary. A single entry can do both.
func (g *scenario) exitedAsTemporary(k sup.Key, e Entry, manifests ...*sup.Spec) bool {
	for _, c := range e.Commands {
		if c.ApplyManifest != nil {
			manifests = append(manifests, &c.ApplyManifest.Spec)
		}
	}
	for _, m := range manifests {
		for at, nested := k, m != nil; nested; at, nested = at.Supervisor.Parent() {
			if spec := findSpec(m, at); spec != nil && spec.Restart == sup.Temporary && g.s.Child(at) == nil {
				return true
			}
		}
	}
	return false
}

func storedCheckpoints(s *State) keySet {
	all := keySet{}
	for sv := range s.supervisors.All() {
		for c := range sv.children.All() {
			if c.Kept != nil {
				all[c.Key] = true
			}
		}
	}
	for t := range s.trees.All() {
		for _, d := range slices.AppendSeq(slices.Collect(t.detached.All()), t.shelved.All()) {
			if d.Kept != nil {
				all[d.Key] = true
			}
		}
		for d := range t.removed.keys() {
			if d.Record == nil {
				all[d.Key] = true
			}
		}
	}
	return all
}

// isPermanentPath reports whether m declares the worker k, and nothing on its path is temporary (S3),
// is being deleted on request (S32, S60), or is a member that is removed with its node
// (placement.md, Run a child on every node).
func (g *scenario) isPermanentPath(m *sup.Spec, k sup.Key, e Entry) bool {
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		deletes := func(c Command) bool {
			return c.TerminateChild != nil && c.TerminateChild.Key == at ||
				c.StopSupervisor != nil && c.StopSupervisor.Name == at.Supervisor.Sub(at.Child) && !g.keepsData(c.StopSupervisor) ||
				c.Checkpoint != nil && c.Checkpoint.Forget && c.Checkpoint.Key == at
		}
		spec, c := findSpec(m, at), g.s.Child(at)
		if spec == nil || spec.PerNode || spec.Restart == sup.Temporary || at == k && spec.Supervisor != nil || slices.ContainsFunc(e.Commands, deletes) {
			return false
		}
		// The stop of its supervisor overwrites the reason of a child that is being terminated.
		if c != nil && (c.Spec.Restart == sup.Temporary || c.Why == WhyTerminate && !c.KeepsData || c.Final && g.terminating[at]) {
			return false
		}
	}
	return true
}

// trackTerminations maintains the set of children whose removal was requested and is not complete.
func (g *scenario) trackTerminations(e Entry) {
	maps.DeleteFunc(g.terminating, func(k sup.Key, _ bool) bool {
		c := g.s.Child(k)
		if c == nil { // what a start has retained in case it fails is deleted at its end
			app := g.s.Supervisor(appName)
			return app == nil || !app.starting()
		}
		return c.Why != WhyTerminate && !c.Final
	})
	for _, c := range e.Commands {
		if c.TerminateChild != nil {
			g.terminating[c.TerminateChild.Key] = true
		} else if c.Checkpoint != nil && c.Checkpoint.Delete {
			g.terminating[c.Checkpoint.Key] = true
		} else if c.StopSupervisor != nil && !g.keepsData(c.StopSupervisor) {
			if k, nested := c.StopSupervisor.Name.Parent(); nested {
				g.terminating[k] = true
			}
		}
	}
}

// keepsData reports whether a stop must retain the checkpoints below a sub-supervisor.
func (g *scenario) keepsData(c *StopSupervisor) bool {
	k, nested := c.Name.Parent()
	manifest := g.s.trees.Get(appName).manifest()
	return g.s.has(feature.LastingState) || c.KeepData && g.s.has(feature.RetainedKeys) && nested && manifest != nil && findSpec(manifest, k) != nil
}

func findSpec(m *sup.Spec, k sup.Key) *sup.ChildSpec {
	if parent, nested := k.Supervisor.Parent(); nested {
		p := findSpec(m, parent)
		if p == nil || p.Supervisor == nil {
			return nil
		}
		m = p.Supervisor
	} else if k.Supervisor != m.Name {
		return nil
	}
	if i := slices.IndexFunc(m.Children, func(c sup.ChildSpec) bool { return c.ID == k.Child }); i >= 0 {
		return &m.Children[i]
	}
	return nil
}
