package fsm

import (
	"maps"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// These invariants judge a rolling update by its effects, without regard to how Apply has paired its children.
var _ = addFeature(combinedFeature{
	actions:   []action{{3, (*scenario).reshapeApp}},
	invariant: deploysKeepAVersion,
})

// reshapeApp adds a child in the same apply in which another gets a new ID or count.
func (g *scenario) reshapeApp() *Command {
	next := g.file.Clone()
	if s, c := g.position(&next); c != nil && c.ID != "" {
		c.ID, c.Count = oneOf(g, c.ID, oneOf(g, scenarioIDs...)), oneOf(g, nil, new(2), new(3))
		s.Children = slices.Insert(s.Children, g.rng.IntN(len(s.Children)+1), g.worker(oneOf(g, scenarioIDs...)))
		if len(next.WithDefaults().Validate()) == 0 {
			g.file = next
		}
	}
	return g.applyApp()
}

// deploy is a rolling update in progress.
type deploy struct {
	id      uint64
	removed []*Child                         // the children that ran when it began, and that its manifest omits
	next    []sup.ChildSpec                  // its manifest
	before  map[sup.Key]bool                 // the children that existed when it began
	specs   map[sup.ChildID][]*sup.ChildSpec // of the earlier children, by manifest ID

	unpaired   []sup.ChildID // its new children without a partner
	terminated []*Child      // by requests meanwhile; their heirs remain paired

	completed bool // a child has exited cleanly
	isAwaited bool // a newer request may take over in this entry
}

// areRelated reports whether a new child may be the successor of a removed one (S49).
func areRelated(old, next *sup.ChildSpec) bool {
	traits := func(c *sup.ChildSpec) []string {
		if old.PerNode || next.PerNode { // members have no partner, but can take over a claim (S50a)
			return claimsOf(appName, c)
		}
		return slices.Concat(entranceOf(appName, c), claimsOf(appName, c), []string{programOf(c), string(c.ManifestID())})
	}
	return slices.ContainsFunc(traits(old), func(trait string) bool { return slices.Contains(traits(next), trait) })
}

func deploysKeepAVersion(g *scenario, e Entry) func(Applied) {
	if !g.s.has(feature.SafeDeploys) {
		return nil
	}
	before := g.slots(anyChild)
	for i, c := range before {
		before[i] = new(*c)
		before[i].Spec = g.s.specWithNames(c)
	}
	applies := slices.ContainsFunc(e.Commands, func(c Command) bool { return c.ApplyManifest != nil || c.Rollback != nil })
	for n, d := range g.deploys { // any order: the deploys are independent
		top := g.s.Supervisor(TopLevel(n))
		d.isAwaited = applies || top != nil && len(top.Queue) > 0
	}
	return func(Applied) {
		for sv := range g.s.supervisors.All() {
			n, rec := sv.record.Name, sv.record
			if d := g.deploys[n]; d != nil {
				d.forgetTerminated(e.Commands, before)
				d.completed = d.completed || slices.ContainsFunc(e.Commands, func(c Command) bool {
					return c.Report != nil && c.Report.Key.Supervisor == n && c.Report.Reason.Clean()
				})
				if rec.rolling() && rec.Rollout.ID == d.id {
					d.checkSingletons(g, sv)
					if !rec.Rollout.Stepping && !rec.Rollout.Halted { // all turns have succeeded (S50a)
						d.removed = nil
					}
					continue
				}
				delete(g.deploys, n)
				// A stopping tree has no children to judge (S50a). Not judged: the state before a queued operation that
				// has begun in the same entry.
				if rec.Rollout != nil && rec.Rollout.ID == d.id && rec.Op == nil && !g.treeStops(n) {
					d.checkOutcome(g, sv)
				}
			}
			if sv.rollsOutManifest() && rec.rolling() && rec.Rollout.ID == g.s.index && rec.Op.Scaled == nil {
				g.deploys[n] = newDeploy(sv, before)
				g.deploys[n].forgetTerminated(e.Commands, before)
			}
		}
	}
}

// treeStops reports whether a supervisor or one of its ancestors is stopping or has stopped.
func (g *scenario) treeStops(n sup.Name) bool {
	if rec := g.s.Supervisor(n); rec == nil || rec.Status == sup.StatusStopping || rec.Status == sup.StatusStopped {
		return true
	}
	up, _ := n.Parent()
	return up.Child != "" && g.treeStops(up.Supervisor)
}

func newDeploy(sv *supervisor, before []*Child) *deploy {
	d := &deploy{id: sv.record.Rollout.ID, next: sv.record.Op.Next.Children, before: map[sup.Key]bool{}}
	d.specs, d.unpaired = map[sup.ChildID][]*sup.ChildSpec{}, sv.record.Op.Unpaired
	if template := sv.record.Op.Next.ChildTemplate; template != nil {
		d.next = []sup.ChildSpec{*template}
	}
	for _, c := range before {
		now := sv.children.Get(c.Key.Child)
		d.before[c.Key] = c.Parked == notParked && now != nil // the previous apply may have removed it in this entry
		if c.Key.Supervisor == sv.record.Name {
			d.specs[c.Spec.ManifestID()] = append(d.specs[c.Spec.ManifestID()], c.Spec)
		}
		// The others take no turn (S49, S53).
		isService := c.Phase == Running && c.Schedule == nil && !c.Spec.OneOff && !c.OnDemand
		if c.Key.Supervisor == sv.record.Name && isService && now != nil && now.Step != nil && !sv.nextDeclares(c.Key.Child) {
			d.removed = append(d.removed, c)
		}
	}
	return d
}

// forgetTerminated leaves out the children that a request has removed, and those whose possible heir it has
// removed (live-change.md, Concurrent operations). The request may name a child that has just been replaced.
func (d *deploy) forgetTerminated(commands []Command, children []*Child) {
	for _, target := range slices.Concat(children, d.removed) {
		terminates := func(c Command) bool {
			return c.TerminateChild != nil && c.TerminateChild.Key == target.Key ||
				c.StopSupervisor != nil && c.StopSupervisor.Name == target.Key.Supervisor.Sub(target.Key.Child) ||
				c.Checkpoint != nil && c.Checkpoint.Delete && c.Checkpoint.Key == target.Key
		}
		if slices.ContainsFunc(commands, terminates) {
			d.terminated = append(d.terminated, target)
			d.removed = slices.DeleteFunc(d.removed, func(old *Child) bool {
				return old.Key.Supervisor == target.Key.Supervisor && areRelated(old.Spec, target.Spec)
			})
		}
	}
}

// checkSingletons checks that a removed child without a possible successor never runs beside a new child without
// a possible predecessor (S49).
func (d *deploy) checkSingletons(g *scenario, sv *supervisor) {
	for _, old := range d.removed {
		if c := g.s.Child(old.Key); d.hasSuccessor(old.Spec.ManifestID()) || c == nil || c.Phase == Unplaced {
			continue
		}
		if old.Spec.PerNode && slices.ContainsFunc(d.next, func(c sup.ChildSpec) bool { return d.keepsMember(old, &c) }) {
			continue // its set only shrinks
		}
		for c := range sv.children.All() {
			isHeir := c.Swap != nil || c.Step != nil && c.Step.Previous != nil
			isUnpaired := !d.before[c.Key] && !isHeir && c.inStep(stepActive) && !d.hasPredecessor(c.Spec.ReplicaOf)
			wasPartner := func(x *Child) bool { return x.Key.Supervisor == c.Key.Supervisor && areRelated(x.Spec, c.Spec) }
			if isUnpaired && c.Phase != Unplaced && !slices.ContainsFunc(d.terminated, wasPartner) {
				g.Fatalf("%s has started, although the removed %s has not stopped", c.Key, old.Key)
			}
		}
	}
}

// keepsMember reports whether next is another member of old's set that existed before.
func (d *deploy) keepsMember(old *Child, next *sup.ChildSpec) bool {
	return next.ReplicaOf == old.Spec.ReplicaOf && d.before[sup.Key{Supervisor: old.Key.Supervisor, Child: next.ID}]
}

// hasSuccessor reports whether a removed child or set may have a partner. One replica's port suffices for its set.
func (d *deploy) hasSuccessor(id sup.ChildID) bool {
	return slices.ContainsFunc(d.specs[id], func(old *sup.ChildSpec) bool {
		return slices.ContainsFunc(d.next, func(next sup.ChildSpec) bool { return areRelated(old, &next) })
	})
}

// hasPredecessor reports whether a set of the manifest may have a partner, or existed before.
func (d *deploy) hasPredecessor(set sup.ChildID) bool {
	earlier := slices.Concat(slices.Collect(maps.Values(d.specs))...)
	return slices.ContainsFunc(earlier, func(old *sup.ChildSpec) bool { return d.isRelatedToSet(old, set) })
}

// isRelatedToSet reports whether old is related to any replica of a set of the manifest. set may be empty.
func (d *deploy) isRelatedToSet(old *sup.ChildSpec, set sup.ChildID) bool {
	return set != "" && slices.ContainsFunc(d.next, func(next sup.ChildSpec) bool { return next.ReplicaOf == set && areRelated(old, &next) })
}

// checkOutcome checks that a failed apply has left each removed child, or a possible successor of it (S50, S50a).
func (d *deploy) checkOutcome(g *scenario, sv *supervisor) {
	if r := sv.record.Rollout; r.Status == sup.RolloutSucceeded || r.Adopted {
		return
	}
	isStranded := func(c *Child) bool {
		return !d.before[c.Key] && slices.Contains(d.unpaired, c.Spec.ManifestID()) && g.s.unreachable(c)
	}
	if d.isAwaited && slices.ContainsFunc(slices.Collect(sv.children.All()), isStranded) {
		return // a newer apply has taken over, and a new child may still do the work of the removed ones
	}
	for _, old := range d.removed {
		mayHaveEnded := func(c sup.ChildSpec) bool { // the child or a successor may be removed when it exits
			if sv.record.hasTemplate() {
				return c.Restart == sup.Temporary || c.Restart == sup.Transient && d.completed // S34
			}
			return c.Restart == sup.Temporary && areRelated(old.Spec, &c) // S3
		}
		survives := mayHaveEnded(*old.Spec) || slices.ContainsFunc(d.next, mayHaveEnded)
		if n := g.s.Node(old.Node); old.Spec.PerNode && (n == nil || old.Spec.Unmet(n.Tag) != "") {
			continue // a member goes when its node no longer calls for it
		}
		for c := range sv.children.All() {
			isChanged := !d.before[c.Key] || len(claimsOf(appName, c.Spec)) > 0
			isRelated := areRelated(old.Spec, c.Spec) || d.isRelatedToSet(old.Spec, c.Spec.ReplicaOf)
			survives = survives || c.Key == old.Key || isChanged && isRelated
		}
		if !survives {
			g.Fatalf("the failed apply has left neither %s nor a successor", old.Key)
		}
	}
}
