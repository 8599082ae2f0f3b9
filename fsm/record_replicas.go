package fsm

import sup "github.com/supnode/supnode/supervisor"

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
	charged    childIndex[sup.ChildID]  // holders of the turns that count towards max_parallel, by Turn.Set
	turns      childIndex[sup.NodeName] // all holders of turns, by Turn.Node
	dependents int                      // children with after
	publishers int                      // children with publish or route
	aliased    int                      // children with aliases
	privates   int                      // children with network: private
	// listened is set once a child, a revert or an apply has had a spec that mayListen. Until then, the
	// searches for ports and routes skip the supervisor's specs.
	listened bool
	mentions mentions // covers the children's specs while there is no operation
}

// indexedSet returns the set among whose members c counts, or "".
func (c *Child) indexedSet() sup.ChildID {
	if c.Parked != notParked {
		return ""
	}
	return c.Spec.ReplicaOf
}

// reserve sizes an empty index for the given children, all of which must then be added.
func (x *replicaIndex) reserve(children []*Child) {
	sizes := map[sup.ChildID]int{}
	for _, c := range children {
		if set := c.indexedSet(); set != "" {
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

func (x *replicaIndex) add(c *Child) { x.update(c, 1) }

func (x *replicaIndex) remove(c *Child) { x.update(c, -1) }

func (x *replicaIndex) update(c *Child, by int) {
	if set := c.indexedSet(); set != "" {
		x.members.update(set, c.Key.Child, by > 0)
	}
	x.updatePacing(c, by)
}

// updatePacing updates everything except members for a child that is added (by is 1) or removed (by is
// -1).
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
	if len(c.Spec.Aliases) > 0 {
		x.aliased += by
	}
	if len(c.Spec.Publish) > 0 || c.Spec.Route != nil {
		x.publishers += by
	}
	x.listened = x.listened || mayListen(c.Spec) || c.Swap != nil && mayListen(c.Swap.Old)
	if c.Spec.IsPrivate() {
		x.privates += by
	}
	if by > 0 {
		x.mentions.addChild(c)
	}
}

// noteOp takes account of the manifest that an operation applies. op may be nil.
func (x *replicaIndex) noteOp(op *Op) {
	if op == nil {
		return
	}
	for _, c := range op.Next.Workers("", sup.DeclaredWorkers) {
		x.listened = x.listened || mayListen(c)
	}
}

// mayListen reports whether a child, or any below it, may have a published port or a route.
func mayListen(c *sup.ChildSpec) bool {
	return len(c.Publish) > 0 || c.Route != nil || c.Supervisor != nil
}

// reserved counts the children other than c that have left node n during their turns. Each keeps its place
// there for its successor, and so counts towards max_per_node.
func (sv *supervisor) reserved(n sup.NodeName, c *Child) (places int) {
	if sv == nil {
		return 0
	}
	for id := range sv.replicas.turns[n] { // any order: a count
		if other := sv.children.Get(id); id != c.Key.Child && other.Phase == Unplaced && !other.Spec.PerNode {
			places++
		}
	}
	return places
}
