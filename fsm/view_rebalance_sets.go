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
	byName := map[sup.NodeName]*nodeLoad{}
	for _, entry := range b.nodes {
		byName[entry.node.Name] = entry
		entry.movable = slices.DeleteFunc(entry.movable, func(c *Child) bool {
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
		b.spreadSet(set, movable[set], byName, limit)
	}
}

// spreadSet moves replicas from the nodes with the most to those with the fewest, until they differ by
// at most one.
func (b *balance) spreadSet(set sup.Key, movable []*Child, byName map[sup.NodeName]*nodeLoad, limit int) {
	sv, counts := b.s.supervisors.Get(set.Supervisor), map[sup.NodeName]int{}
	for id := range sv.replicas.members[set.Child] { // any order: a count
		c := sv.children.Get(id)
		counts[cmp.Or(c.Toward, c.Node)]++
	}
	compareFullness := func(x, y *nodeLoad) int {
		return cmp.Or(counts[x.node.Name]-counts[y.node.Name], x.load-y.load)
	}
	var sources []*nodeLoad
	movableOn := map[*nodeLoad][]*Child{}
	for _, c := range movable {
		entry := byName[c.Node]
		movableOn[entry] = append(movableOn[entry], c)
		if len(movableOn[entry]) == 1 {
			sources = append(sources, entry)
		}
	}
	for len(sources) > 0 && len(b.moves) < limit {
		from := slices.MaxFunc(sources, compareFullness)
		c, to := movableOn[from][0], from
		for _, entry := range b.nodes {
			if compareFullness(entry, to) < 0 && b.fits(c, entry) {
				to = entry
			}
		}
		if counts[c.Node]-counts[to.node.Name] < 2 { // a move would not make the two nodes more even
			return
		}
		b.addMove(c, from, to)
		counts[c.Node]--
		counts[to.node.Name]++
		movableOn[from] = movableOn[from][1:]
		if len(movableOn[from]) == 0 {
			sources = slices.DeleteFunc(sources, func(entry *nodeLoad) bool { return entry == from })
		}
	}
}
