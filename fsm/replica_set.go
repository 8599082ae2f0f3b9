package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Every planned replacement of a replica (apply, restart, drain, leave, rebalance) holds a turn,
// and a set has at most max_parallel of them (S51). Turns are replicated, so the limit holds across
// operations and leaders.

// Turn is held by a child from its planned stop until its successor is available, fails or proves
// unplaceable. It is immutable.
type Turn struct {
	// Set is the replica set that is charged; a renamed successor is no longer a member of it.
	Set sup.ChildID `cbor:"1,keyasint,omitempty"`
	// Healthy is how long the successor must run before the turn ends.
	Healthy sup.Duration `cbor:"2,keyasint,omitempty"`
	// Node is the vacated place, which counts towards max_per_node for other children.
	Node sup.NodeName `cbor:"3,keyasint,omitempty"`
	// InPlace lets the successor start on Node although that node is drained.
	InPlace bool `cbor:"4,keyasint,omitempty"`
	// Suspended turns belong to disconnected children and do not count towards the limit.
	Suspended bool `cbor:"5,keyasint,omitempty"`
}

// childIndex groups the IDs of a supervisor's children by a key. It holds no empty groups.
type childIndex[K comparable] map[K]map[sup.ChildID]struct{}

func (x *childIndex[K]) update(key K, id sup.ChildID, add bool) {
	if !add {
		delete((*x)[key], id)
		if len((*x)[key]) == 0 {
			delete(*x, key)
		}
		if len(*x) == 0 {
			*x = nil
		}
		return
	}
	if *x == nil {
		*x = childIndex[K]{}
	}
	if (*x)[key] == nil {
		(*x)[key] = map[sup.ChildID]struct{}{}
	}
	(*x)[key][id] = struct{}{}
}

// replicaIndex is derived from the Spec and Turn of a supervisor's children.
type replicaIndex struct {
	members    childIndex[sup.ChildID]  // by set
	charged    childIndex[sup.ChildID]  // holders of turns that count, by Turn.Set
	turns      childIndex[sup.NodeName] // all holders of turns, by Turn.Node
	dependents int                      // children with after
}

// reserve sizes an empty index for the given children, all of which must then be added.
func (x *replicaIndex) reserve(children []*Child) {
	sizes := map[sup.ChildID]int{}
	for _, c := range children {
		if set := c.Spec.ReplicaOf; set != "" {
			sizes[set]++
		}
	}
	for set, n := range sizes { // any order: it becomes a map again
		if x.members == nil {
			x.members = childIndex[sup.ChildID]{}
		}
		x.members[set] = make(map[sup.ChildID]struct{}, n)
	}
}

func (x *replicaIndex) add(c *Child)    { x.update(c, 1) }
func (x *replicaIndex) remove(c *Child) { x.update(c, -1) }

func (x *replicaIndex) update(c *Child, by int) {
	if set := c.Spec.ReplicaOf; set != "" {
		x.members.update(set, c.Key.Child, by > 0)
	}
	x.updatePacing(c, by)
}

func (x *replicaIndex) updatePacing(c *Child, by int) {
	if t := c.Turn; t != nil {
		x.turns.update(t.Node, c.Key.Child, by > 0)
		if !t.Suspended {
			x.charged.update(t.Set, c.Key.Child, by > 0)
		}
	}
	if len(c.Spec.After) > 0 {
		x.dependents += by
	}
}

// storeSpec replaces the spec of a child without other effects.
func (tx *txn) storeSpec(sv *supervisor, c *Child, spec *sup.ChildSpec) *Child {
	c = tx.editChild(sv, c)
	if c.inStep(StepQueued) {
		sv.steps = nil
	}
	sv.replicas.remove(c)
	c.Spec = spec
	sv.replicas.add(c)
	return c
}

func (tx *txn) setTurn(sv *supervisor, c *Child, t *Turn) *Child {
	if c.Turn == t {
		return c
	}
	c = tx.editChild(sv, c)
	tx.note(c) // the leader may have moves waiting for this turn
	sv.replicas.remove(c)
	c.Turn = t
	sv.replicas.add(c)
	return c
}

// endTurn releases the turn of a child and completes its step in a rollout.
func (tx *txn) endTurn(sv *supervisor, c *Child) {
	c = tx.setTurn(sv, c, nil)
	if c.inStep(StepActive) {
		tx.setStepState(sv, c, StepDone)
		tx.countProgress(sv)
	}
}

// releaseTurns ends the turns whose holders are available or are not going to start.
func (tx *txn) releaseTurns(sv *supervisor) {
	var holders []*Child
	for _, ids := range sv.replicas.turns { // any order: sorted below
		for id := range ids { // any order: sorted below
			if c := sv.children.Get(id); c.Turn.Suspended || !tx.awaitsReport(c) {
				holders = append(holders, c)
			}
		}
	}
	slices.SortFunc(holders, byStartOrder)
	for _, c := range holders {
		c = tx.revertDisconnected(sv, c)
		switch t := *c.Turn; {
		case c.inStep(StepNested):
		case c.isDown(), tx.lacksNode(c), tx.available(c, t.Healthy) && !c.Spec.IsJob():
			tx.endTurn(sv, c)
		case t.Suspended != tx.unreachable(c):
			t.Suspended = !t.Suspended
			tx.setTurn(sv, c, &t)
		}
	}
}

// awaitsReport reports whether a child is starting or stopping on a live node.
func (s *State) awaitsReport(c *Child) bool {
	return c.Node != "" && c.Phase != Running && !c.Disconnected() && !s.unreachable(c)
}

// isDown reports whether a child has exited or was stopped, and is not going to start by itself.
func (c *Child) isDown() bool { return c.Phase == Unplaced && !c.Wants && !c.Due && c.Why == 0 }

// unreachable reports whether a child holds a slot on a node that has no live session.
func (s *State) unreachable(c *Child) bool {
	return c.Node != "" && (s.isLost(c) || !s.Node(c.Node).Live())
}

// available reports whether a child has been ready for the given time.
func (s *State) available(c *Child, healthy sup.Duration) bool {
	return c.Phase == Running && s.clock-c.Since >= int64(healthy) && !s.unreachable(c)
}

// policy returns the update policy of a child. During an apply, the new manifest sets the pace.
func (sv *supervisor) policy(c *Child) *sup.Update {
	if c.inStep(StepQueued) {
		return c.Step.Update
	}
	return c.Spec.Update
}

// freeTurns returns how many more turns c's set allows, not counting one that c holds itself.
func (sv *supervisor) freeTurns(c *Child) int {
	set := c.Spec.ReplicaOf
	free := sv.policy(c).Parallel(len(sv.replicas.members[set])) - len(sv.replicas.charged[set])
	if _, own := sv.replicas.charged[set][c.Key.Child]; own {
		free++
	}
	return free
}

// awaitedSibling returns a replica that must recover before the running replica c may stop,
// because c is the last available one (S52). It returns nil if c may stop.
func (s *State) awaitedSibling(sv *supervisor, c *Child) (awaited *Child) {
	members, policy := sv.replicas.members[c.Spec.ReplicaOf], sv.policy(c)
	if !s.available(c, 0) || policy.Parallel(len(members)) >= len(members) {
		return nil
	}
	healthy := policy.Healthy()
	if !s.available(c, healthy) {
		healthy = 0 // any running sibling is as good as c
	}
	for id := range members { // any order: the result is the first in start order
		switch other := sv.children.Get(id); {
		case id == c.Key.Child, other.isDown(), s.lacksNode(other), s.unreachable(other):
		case s.available(other, healthy):
			return nil
		case awaited == nil || other.Order < awaited.Order:
			awaited = other
		}
	}
	return awaited
}

// pacesMoves reports whether a move of c takes a turn.
func (sv *supervisor) pacesMoves(c *Child) bool {
	return c.Spec.ReplicaOf != "" && !sv.record.Spec.Strategy.InOrder()
}

// MoveTurns returns how many running replicas of c's set, c included, may begin to move now.
// paced is false if a move of c needs no turn.
func (s *State) MoveTurns(c *Child) (free int, paced bool) {
	switch sv := s.supervisors.Get(c.Key.Supervisor); {
	case !sv.pacesMoves(c):
		return 0, false
	case c.Phase != Running: // moving it disrupts nothing
		return sup.MaxCount, true
	case sv.freeTurns(c) <= 0 || s.awaitedSibling(sv, c) != nil:
		return 0, true
	default:
		return sv.freeTurns(c), true
	}
}

// reserved counts the places on a node that are kept for successors other than c.
func (sv *supervisor) reserved(n sup.NodeName, c *Child) (places int) {
	if sv == nil {
		return 0
	}
	for id := range sv.replicas.turns[n] { // any order: a count
		if id != c.Key.Child && sv.children.Get(id).Phase == Unplaced {
			places++
		}
	}
	return places
}

// startsInPlace reports whether c may start on the draining node n.
func (c *Child) startsInPlace(n *Node) bool {
	return c.Phase == Unplaced && c.Turn != nil && c.Turn.InPlace && c.Turn.Node == n.Name && !n.Leaving()
}

// ReplicasByNode counts the placed replicas of the set with the given key.
func (s *State) ReplicasByNode(set sup.Key) map[sup.NodeName]int {
	counts := map[sup.NodeName]int{}
	if sv := s.supervisors.Get(set.Supervisor); sv != nil {
		for id := range sv.replicas.members[set.Child] { // any order: a count
			if c := sv.children.Get(id); c.Node != "" {
				counts[c.Node]++
			}
		}
	}
	return counts
}

// Replicas returns the members of a replica set in start order.
func (s *State) Replicas(set sup.Key) (members []*Child) {
	if sv := s.supervisors.Get(set.Supervisor); sv != nil {
		for id := range sv.replicas.members[set.Child] { // any order: sorted below
			members = append(members, sv.children.Get(id))
		}
	}
	slices.SortFunc(members, byStartOrder)
	return members
}
