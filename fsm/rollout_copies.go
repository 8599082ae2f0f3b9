package fsm

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A visitor does not care which set answers. The copies of a service are therefore all workers of a tree that share
// a route or published port, whatever their IDs and supervisors. A planned stop takes a copy away only while
// another one is proven (S52).

// A service is what a worker with a route or published port provides.
type service struct {
	worker   *Child
	entrance []string
}

func serviceOf(worker *Child) service {
	return service{worker, entranceOf(worker.Key.Supervisor, worker.Spec)}
}

// isIn reports whether a child of supervisor n, or one of its descendants, is a copy of the service. The worker's
// own set counts even if an apply changes its route.
func (svc service) isIn(n sup.Name, spec *sup.ChildSpec) bool {
	own := sup.Key{Supervisor: svc.worker.Key.Supervisor, Child: svc.worker.Spec.ManifestID()}
	isShared := func(entrance string) bool { return slices.Contains(svc.entrance, entrance) }
	for k, w := range spec.Workers(n, sup.DeclaredWorkers) {
		isOwnSet := k == own && w.Schedule == nil && !w.IsJob()
		if isOwnSet || hasEntrance(w) && slices.ContainsFunc(entranceOf(k.Supervisor, w), isShared) {
			return true
		}
	}
	return false
}

// isCopy reports whether c is a worker to which the rule of the last copy applies. A group restarts all its children
// together, and a job has no clients.
func (s *State) isCopy(c *Child) bool {
	if !hasEntrance(c.Spec) || c.Schedule != nil || c.Spec.IsJob() {
		return false
	}
	return s.has(feature.LastCopy) && !s.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder()
}

// servicesIn returns the services of which c, or a worker below it, is a copy that serves.
func (s *State) servicesIn(c *Child) (services []service) {
	if !c.IsSupervisor() {
		if s.isCopy(c) && s.serves(c) {
			return []service{serviceOf(c)}
		}
		return nil
	}
	if c.Phase == Unplaced {
		return nil
	}
	for inner := range s.subtree(c).children.All() {
		isListed := func(svc service) bool { return !inner.IsSupervisor() && svc.isIn(inner.Key.Supervisor, inner.Spec) }
		if !slices.ContainsFunc(services, isListed) {
			services = append(services, s.servicesIn(inner)...)
		}
	}
	return services
}

// awaitedCopy is awaitedSibling for the services in c. It also returns the service that would be left without a
// proven copy.
func (s *State) awaitedCopy(sv *supervisor, c *Child, unresponsive *Unresponsive) (*Child, service) {
	if c.IsSupervisor() && s.rollsInside(sv, c) { // its own rollout decides about each worker
		return nil, service{}
	}
	for _, svc := range s.servicesIn(c) {
		if awaited := s.awaitedCopyOf(svc, sv, c, unresponsive); awaited != nil {
			return awaited, svc
		}
	}
	return nil, service{}
}

// rollsInside reports whether the step of the sub-supervisor c continues inside it instead of stopping it.
func (s *State) rollsInside(sv *supervisor, c *Child) bool {
	return (sv.record.restarting() || c.Step != nil && c.Step.Subtree != nil) && s.canRollInside(c)
}

func (s *State) awaitedCopyOf(svc service, sv *supervisor, c *Child, unresponsive *Unresponsive) *Child {
	copies := s.otherCopies(svc, sv, c)
	// Copies that the apply removes do not cover for each other, unless there are no others yet.
	remaining := filtered(copies, func(other *Child) bool { return !sv.removes(other) })
	shrinks := sv.removes(c) && !isEmpty(remaining)
	if shrinks {
		copies = remaining
	}
	awaited := s.siblingToAwait(svc.worker, sv.updatePolicy(c), unresponsive, copies)
	if awaited == nil && !isEmpty(copies) {
		return nil
	}
	isAlone := awaited == nil
	declared, parallel, isApplying := s.declaredCopies(svc)
	var acceptsGap bool
	switch {
	case !isApplying:
		acceptsGap = isAlone
	case declared == 0:
		acceptsGap = true
	case shrinks || s.Supervisor(TopLevel(c.Key.Supervisor)).Op.Scaled != nil:
		acceptsGap = isAlone && c.Step == nil
	case c.Step == nil: // a move
		acceptsGap = isAlone && declared == 1
	default:
		acceptsGap = declared <= parallel
	}
	if acceptsGap {
		return nil
	}
	return cmp.Or(awaited, c)
}

// removes reports whether c is a child of sv that the apply removes without a successor.
func (sv *supervisor) removes(c *Child) bool {
	return c.Key.Supervisor == sv.record.Name && sv.scalesDown(c) && c.Step.Heir == ""
}

// otherCopies yields the copies of a service outside c, some of them twice. The replicas of its own set come first,
// so that the tree is searched only if none of them can stand in.
func (s *State) otherCopies(svc service, sv *supervisor, c *Child) iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		visit := func(other *Child) bool {
			return other.Key == c.Key || !s.mayServe(other) || !svc.isIn(other.Key.Supervisor, other.Spec) || yield(other)
		}
		set := c.Spec.ReplicaOf
		if first := sv.children.Get(replicaID(set, 1)); first != nil && !c.IsSupervisor() && !visit(first) {
			return // it is the one that remains when a large set shrinks
		}
		for id := range sv.replicas.members[set] { // any order: siblingToAwait breaks ties by start order
			if other := sv.children.Get(id); !other.IsSupervisor() && !visit(other) {
				return
			}
		}
		s.visitCandidates(s.supervisors.Get(TopLevel(sv.record.Name)), c, visit)
	}
}

// visitCandidates visits the workers below sv, newest first, except those below the child except. A sub-supervisor
// that is starting or stopping stands for its workers, because they may disappear with it.
func (s *State) visitCandidates(sv *supervisor, except *Child, visit func(*Child) bool) bool {
	for _, c := range slices.Backward(ordered.Rows(&sv.children)) {
		more := true
		switch {
		case c == nil || c.Key == except.Key:
		case c.IsSupervisor() && (c.Phase == Running && c.Part != PartStarts || c.contains(except)):
			more = s.visitCandidates(s.subtree(c), except, visit)
		default:
			more = visit(c)
		}
		if !more {
			return false
		}
	}
	return true
}

// contains reports whether other is a descendant of c.
func (c *Child) contains(other *Child) bool {
	return within(other.Key.Supervisor, c.Key.Supervisor.Sub(c.Key.Child))
}

// mayServe reports whether c is meant to serve, now or later. A member of a per-node set is not while its node is down.
func (s *State) mayServe(c *Child) bool {
	if !c.isListed() || c.passive() || c.Spec.PerNode && !s.hasLiveNode(c.Spec) {
		return false
	}
	return s.serves(c) || !s.supervisors.Get(c.Key.Supervisor).removes(c)
}

// hasLiveNode reports whether the node of a member of a per-node set is up.
func (s *State) hasLiveNode(member *sup.ChildSpec) bool {
	n := s.Node(member.Selector.Node)
	return n != nil && n.Live()
}

// declaredCopies counts the copies of a service in the manifest that is being applied to its tree, and how many of
// them the manifest allows to be down together.
func (s *State) declaredCopies(svc service) (copies, parallel int, isApplying bool) {
	top := TopLevel(svc.worker.Key.Supervisor)
	manifest := s.trees.Get(top).Pending
	if manifest == nil || !s.Supervisor(top).applying() {
		return 0, 0, false
	}
	for m := range levels(manifest) {
		for _, spec := range s.expanded(m).Children {
			if spec.Supervisor != nil || !svc.isIn(m.Name, &spec) || spec.PerNode && !s.hasLiveNode(&spec) {
				continue
			}
			if s.joinsAfterSteps(svc, sup.Key{Supervisor: m.Name, Child: spec.ID}) {
				continue
			}
			copies++
			parallel = spec.Update.Parallel(copies)
			switch {
			case m.Strategy.InOrder():
				parallel = copies
			case spec.PerNode && copies == 1 && svc.worker.Spec.ReplicaOf != "" && !svc.worker.Spec.PerNode:
				parallel = 0 // a set that becomes per_node has not asked for a gap, even if there is only one node
			}
		}
	}
	return copies, parallel, true
}

// joinsAfterSteps reports whether an existing child takes over the route or published port of a service without a
// restart. That happens only after the last turn, so no turn can wait for it.
func (s *State) joinsAfterSteps(svc service, k sup.Key) bool {
	c := s.Child(k)
	return c != nil && c.Step == nil && s.Supervisor(k.Supervisor).applying() && !svc.isIn(k.Supervisor, c.Spec)
}

// isProvenBeside reports whether the running child other can be trusted to serve in the place of c. A version that may
// be worse than that of c must first outlast its update.monitor.
func (s *State) isProvenBeside(other, c *Child) bool {
	if !s.has(feature.LastCopy) || s.available(other, s.monitorTime(other)) {
		return true
	}
	if other.hasBegunStep() || other.Probation {
		return false
	}
	return c.hasBegunStep() || isSameVersion(other.Spec, c.Spec)
}

func (c *Child) hasBegunStep() bool { return c.Step != nil && !c.inStep(stepQueued) }

// isSameVersion reports whether two workers run the same program with the same input.
func isSameVersion(a, b *sup.ChildSpec) bool {
	return a.Behavior == b.Behavior && maps.Equal(a.Secrets, b.Secrets) && slices.EqualFunc(a.Args, b.Args, slices.Equal)
}

func filtered(children iter.Seq[*Child], keep func(*Child) bool) iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		children(func(c *Child) bool { return !keep(c) || yield(c) })
	}
}

func isEmpty(children iter.Seq[*Child]) bool {
	for range children {
		return false
	}
	return true
}
