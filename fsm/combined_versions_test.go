package fsm

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// These invariants hold whatever mixture of manifests the applies have left.
var _ = addFeature(combinedFeature{
	actions: []action{{6, (*scenario).failApply}},
	invariant: func(g *scenario, e Entry) func(Applied) {
		etag := g.s.ETag(appName)
		return func(Applied) {
			g.trackManualEdits(e)
			rec := g.s.Supervisor(appName)
			// Not judged: what applies have left behind in an earlier format.
			if rec == nil || g.firstVersion < fullyJudgedVersion || rec.stopping() {
				return
			}
			if etag == g.s.ETag(appName) && g.s.index%8 != 0 { // Not judged, for speed: specs seldom change without the etag.
				return
			}
			// Before version 12, start_child checks less than a manifest does (S31).
			isTidy := !g.hasCollidingIDs() && !g.editedBelow && (!g.edited || feature.SafeDeploys.In(g.firstVersion))
			if isTidy {
				exportApplies(g, rec)
			}
			if rec.Op == nil && rec.Status == sup.StatusRunning {
				setsScale(g, isTidy)
				mixedMatchesSpecs(g)
			}
		}
	},
})

// failApply applies a manifest with many changes, including conversions between the forms of a child
// and ports that change hands, and makes it fail part of the way through.
func (g *scenario) failApply() *Command {
	if g.file.Name == "" {
		return nil
	}
	for n := oneOf(g, 0, 30); n > 0 && g.makeProgress(); n-- {
	}
	for range 6 {
		next := g.file.Clone()
		if _, c := g.position(&next); c != nil && c.ID != "" {
			c.Count = oneOf(g, nil, nil, new(0), new(2), new(3))
			if c.Supervisor == nil {
				c.Behavior, c.PerNode, c.Port = sup.ExecBehavior, g.oneIn(4), oneOf(g, 0, 80, 81, 82)
			}
		}
		if next = format.For(next, g.s.version).(sup.Spec); next.WithDefaults().Validate() == nil {
			g.file = next
		}
	}
	g.submit(0, g.applyApp())
	for n := g.rng.IntN(12); n > 0 && g.makeProgress(); n-- {
	}
	if c := oneOf(g, g.slots(func(c *Child) bool { return c.Part == PartStarts && placedChild(c) })...); c != nil {
		return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportInitFailed, Detail: "no"}}
	}
	return g.request(Command{CancelRollout: &CancelRollout{Supervisor: appName}})
}

// trackManualEdits notes whether children may have been added or removed by other means than applies.
func (g *scenario) trackManualEdits(e Entry) {
	for _, c := range e.Commands {
		var edited sup.Name
		switch {
		case c.StartChild != nil && c.StartChild.Spec != nil && !c.StartChild.Spec.OneOff:
			edited = c.StartChild.Supervisor
		case c.TerminateChild != nil:
			edited = c.TerminateChild.Key.Supervisor
		case c.StopSupervisor != nil && c.StopSupervisor.Name != appName:
			edited = c.StopSupervisor.Name
		default:
			continue
		}
		g.edited = true
		g.editedBelow = g.editedBelow || edited != appName || c.StartChild != nil && c.StartChild.Spec.Supervisor != nil
	}
}

// hasCollidingIDs reports whether a single child has, or has had, the ID of a replica. Only this test writes such IDs.
func (g *scenario) hasCollidingIDs() bool {
	collides := func(c *sup.ChildSpec) bool { return strings.Contains(string(c.ManifestID()), ".") }
	for m := range levels(&g.file) {
		g.collided = g.collided || slices.ContainsFunc(m.Children, func(c sup.ChildSpec) bool { return collides(&c) })
	}
	g.collided = g.collided || len(g.slots(func(c *Child) bool { return collides(c.Spec) })) > 0
	return g.collided
}

// exportApplies checks that the export is a valid manifest that can be applied.
func exportApplies(g *scenario, rec *Supervisor) {
	m, p := g.s.Export(appName, 0)
	if p != nil {
		return
	}
	m, err := m.Collapsed()
	if err != nil {
		g.Fatalf("no export: %v", err)
	}
	prepared, wrong := m.Prepared()
	if t := g.s.trees.Get(appName); wrong != nil && t != nil && lacksValidRevision(t) {
		// No revision decides the conflict, so the export must leave the choice to the user (live-change.md).
		current, _ := g.s.Manifest(appName, 0)
		exported := specsByID(&m)
		for _, c := range current.Children {
			if exported[c.ManifestID()] == nil {
				g.Fatalf("the export omits %s\n%s", c.ID, compact(m))
			}
		}
		return
	}
	if wrong != nil {
		g.Fatalf("the export is invalid: %v\n%s", wrong, compact(m))
	}
	if rec.Status == sup.StatusStopped { // its names, ports and secrets are not reserved (saved-state.md, Returning children)
		return
	}
	if _, p := g.s.Changes(&prepared); p != nil && !refusesRollback(g, &prepared, p) {
		g.Fatalf("the export is refused: %s\n%s", p.Detail, compact(m))
	}
}

// lacksValidRevision reports whether no manifest has succeeded, or the children come from a revision that was
// reconstructed with the conflicts of a corrected start (live-change.md, Export and etags).
func lacksValidRevision(t *tree) bool {
	if t.manifest() == nil {
		return len(t.Attempted) > 0
	}
	hasConflicts := func(revision *sup.Spec) bool {
		m, _ := Uniform(*revision, nil).Collapsed()
		_, conflicts := m.WithoutVolumeDefaults().Prepared()
		return conflicts != nil
	}
	rolledBack := len(t.Attempted) == 0 && hasConflicts(t.Revisions[0].manifest()) // a start attempts nothing
	return rolledBack || hasConflicts(t.manifest())
}

// refusesRollback reports whether the export undoes a failed apply, and p refuses that for a schedule or as it
// would refuse a rollback (live-change.md, Export and etags).
func refusesRollback(g *scenario, export *sup.Spec, p *sup.Problem) bool {
	t := g.s.trees.Get(appName)
	last := t.manifest()
	if last == nil {
		return false
	}
	current, _ := g.s.Manifest(appName, 0)
	uniform, _ := Uniform(current, last).Collapsed()
	if _, conflicts := uniform.WithoutVolumeDefaults().Prepared(); conflicts == nil { // nothing needed to be undone
		return false
	}
	expanded := g.s.expanded(export)
	if refusal := g.s.supervisors.Get(appName).checkScheduleChanges(expanded); refusal != nil && refusal.Detail == p.Detail {
		return t.attempted(specsByID(expanded)[p.Child].ManifestID())
	}
	_, ofRollback := g.s.Changes(last)
	return ofRollback != nil && ofRollback.Detail == p.Detail
}

// setsScale checks that a scale stops nothing outside its set. In a tidy app, every set must be able to shrink and grow.
func setsScale(g *scenario, isTidy bool) {
	for _, c := range g.slots(func(c *Child) bool { return isReplica(c) && c.Why != WhyTerminate }) {
		set, n := replicaSet(c), replicaNumber(c.ownSpec())
		if !scalable(g, set.Supervisor) {
			continue
		}
		if n > 1 && !growthMayConflict(g, set) {
			n += 2
		}
		apply, p := resolveScale(g.s, &Scale{Set: set, Count: n - 1, Force: true})
		var changes []sup.Change
		if p == nil {
			changes, p = g.s.Changes(&apply.Spec)
		}
		// A sub-supervisor refuses it until an apply has removed what a failed one has added (live-change.md, Limits).
		if p != nil && isTidy && !g.s.Supervisor(set.Supervisor).Partial && !g.s.Supervisor(appName).Partial {
			g.Fatalf("cannot scale %s to %d: %s", set, n-1, p.Detail)
		}
		for _, ch := range changes {
			k, _ := TopLevel(set.Supervisor).Sub(ch.Child).Parent()
			// Members follow the nodes (placement.md, Run a child on every node).
			if ch.Action == sup.ChangeStop && !belongsToSet(k, set) && !k.Child.IsMember() {
				g.Fatalf("scaling %s would stop %s", set, k)
			}
		}
	}
}

// growthMayConflict reports whether another replica could need a port that is taken.
func growthMayConflict(g *scenario, set sup.Key) bool {
	conflicts := func(c *sup.ChildSpec) bool { return c.Port != 0 }
	return slices.ContainsFunc(g.slots(anyChild), func(c *Child) bool {
		return c.Key.Supervisor == set.Supervisor && conflicts(c.Spec) || len(c.Spec.Publish) > 0 || c.IsSupervisor() && replicaSet(c) == set
	}) || slices.ContainsFunc(g.s.Supervisor(set.Supervisor).Spec.EmptySets, func(e sup.EmptySet) bool { return conflicts(&e.Spec) })
}

// scalable reports whether supervisor n and its ancestors are idle (live-change.md, Concurrent operations),
// and none is a replica itself (live-change.md, Limits).
func scalable(g *scenario, n sup.Name) bool {
	for _, c := g.s.parent(n); c != nil; _, c = g.s.parent(c.Key.Supervisor) {
		if c.Spec.ReplicaOf != "" || c.Phase != Running || g.s.subtree(c).record.Op != nil {
			return false
		}
		n = c.Key.Supervisor
	}
	return g.s.Supervisor(n).Op == nil
}

// mixedMatchesSpecs checks that mixed versions are reported if a rollback to the last revision would
// replace a worker, and only if it would change something.
func mixedMatchesSpecs(g *scenario) {
	info, _ := g.s.Info(appName)
	last := g.s.LastRevision(appName)
	if last == nil {
		return
	}
	if _, err := last.Collapsed(); err != nil {
		return // a rollback cannot make its replicas equal (live-change.md, Failure and cancellation)
	}
	current, _ := g.s.Manifest(appName, 0)
	if _, err := current.Collapsed(); err != nil && !info.MixedVersions {
		g.Fatalf("mixed versions are not reported, although %v", err)
	}
	changes, p := g.s.Changes(last)
	if p != nil || g.edited { // manual changes are ignored (live-change.md, Failure and cancellation)
		return
	}
	differs, certain := false, false
	for _, ch := range slices.DeleteFunc(changes, isRetry) {
		k, _ := appName.Sub(ch.Child).Parent()
		c := g.s.Child(k)
		switch ch.Action {
		case sup.ChangeRestart:
			differs, certain = true, certain || c != nil && !c.IsSupervisor()
		case sup.ChangeStop: // counts are ignored too, and removing a replica may only undo a scale
			differs, certain = true, certain || c != nil && c.Spec.ReplicaOf == ""
		case sup.ChangeStart, sup.ChangeSet:
			differs = true
		}
	}
	// A child that has changed its form differs from the revision (live-change.md, Export and etags).
	isRegrouped := func(k sup.Key, spec *sup.ChildSpec) bool {
		declared := findSpec(last, k)
		return declared != nil && declared.ReplicaOf != spec.ReplicaOf
	}
	regrouped := slices.ContainsFunc(g.slots(anyChild), func(c *Child) bool { return isRegrouped(c.Key, c.Spec) })
	for m := range levels(&current) { // a sub-supervisor may have yet to add it
		regrouped = regrouped || slices.ContainsFunc(m.Children, func(c sup.ChildSpec) bool { return isRegrouped(key(m.Name, c.ID), &c) })
	}
	// Before version 12, a start that was corrected does not count (live-change.md, Failure and cancellation).
	certain = certain && feature.SafeDeploys.In(g.firstVersion)
	if info.MixedVersions && !differs && !regrouped || !info.MixedVersions && certain {
		g.Fatalf("mixed versions: %t, but a rollback would make the changes %s", info.MixedVersions, compact(changes))
	}
}
