package fsm

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// spreadSets evens out each replica set with selector spread, and withdraws its replicas from
// balancing by load, which would undo that.
func (b *balance) spreadSets(limit int) {
	var sets []sup.Key
	movable := map[sup.Key][]*Child{}
	sides := map[sup.NodeName]*nodeLoad{}
	for _, x := range b.sides {
		sides[x.node.Name] = x
		x.free = slices.DeleteFunc(x.free, func(c *Child) bool {
			if c.Spec.ReplicaOf == "" || !b.s.Selector(c).Spreads() {
				return false
			}
			set := sup.Key{Supervisor: c.Key.Supervisor, Child: c.Spec.ReplicaOf}
			if movable[set] == nil {
				sets = append(sets, set)
			}
			movable[set] = append(movable[set], c)
			return true
		})
	}
	for _, set := range sets {
		b.spreadSet(set, movable[set], sides, limit)
	}
}

func (b *balance) spreadSet(set sup.Key, movable []*Child, sides map[sup.NodeName]*nodeLoad, limit int) {
	sv, counts := b.s.supervisors.Get(set.Supervisor), map[sup.NodeName]int{}
	for id := range sv.replicas.members[set.Child] { // any order: a count
		c := sv.children.Get(id)
		counts[cmp.Or(c.Toward, c.Node)]++
	}
	fuller := func(x, y *nodeLoad) int { return cmp.Or(counts[x.node.Name]-counts[y.node.Name], x.load-y.load) }
	var sources []*nodeLoad
	on := map[*nodeLoad][]*Child{}
	for _, c := range movable {
		x := sides[c.Node]
		on[x] = append(on[x], c)
		if len(on[x]) == 1 {
			sources = append(sources, x)
		}
	}
	for len(sources) > 0 && len(b.moves) < limit {
		from := slices.MaxFunc(sources, fuller)
		c, to := on[from][0], from
		for _, x := range b.sides {
			if fuller(x, to) < 0 && b.fits(c, x) {
				to = x
			}
		}
		if counts[c.Node]-counts[to.node.Name] < 2 {
			return
		}
		b.shift(c, from, to)
		counts[c.Node]--
		counts[to.node.Name]++
		on[from] = on[from][1:]
		if len(on[from]) == 0 {
			sources = slices.DeleteFunc(sources, func(x *nodeLoad) bool { return x == from })
		}
	}
}
