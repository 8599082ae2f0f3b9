package supervisor

import (
	"cmp"
	"slices"
	"sort"
)

// Candidate is a node that may take a child, with its load.
type Candidate struct {
	Name     NodeName
	Children int // children of all supervisors, including those being placed
	// For a supervisor with Spread, Tagged is whether the node has the tag, and Sharing is the
	// number of its children on nodes with the same tag value.
	Tagged  bool
	Sharing int
	// Replicas is the number of replicas of the same set on the node. Only spread uses it.
	Replicas int
	// FreeMemory breaks ties. It is set for a child that reserves memory.
	FreeMemory Size
}

// Spread returns, in order, the candidates whose tag value has the fewest children. Untagged nodes
// are returned only if no tagged node is eligible.
func Spread(eligible []Candidate) []Candidate {
	var best []Candidate
	for _, c := range eligible {
		switch {
		case len(best) > 0 && (best[0].Tagged && !c.Tagged || best[0].Tagged == c.Tagged && best[0].Sharing < c.Sharing):
			continue
		case len(best) > 0 && (best[0].Tagged != c.Tagged || best[0].Sharing > c.Sharing):
			best = best[:0]
		}
		best = append(best, c)
	}
	return best
}

// Choose picks a node for a child (S29). eligible must be sorted by name. home is the node through
// which the supervisor was started, cursor is the last round_robin choice, and draw is a random
// number. ok is false if no candidate matches or the selector is custom.
func Choose(sel Selector, eligible []Candidate, home, cursor NodeName, draw uint64) (n NodeName, ok bool) {
	if len(eligible) == 0 {
		return "", false
	}
	switch sel.Kind {
	case SelectLocalFirst:
		if among(eligible, home) {
			return home, true
		}
		return leastLoaded(eligible), true
	case SelectLeastLoaded:
		return leastLoaded(eligible), true
	case SelectSpread:
		return slices.MinFunc(eligible, func(a, b Candidate) int {
			return cmp.Or(a.Replicas-b.Replicas, a.Children-b.Children, cmp.Compare(b.FreeMemory, a.FreeMemory))
		}).Name, true
	case SelectRoundRobin:
		i := sort.Search(len(eligible), func(i int) bool { return eligible[i].Name > cursor })
		return eligible[i%len(eligible)].Name, true
	case SelectRandom:
		return eligible[draw%uint64(len(eligible))].Name, true
	case SelectNode:
		if among(eligible, sel.Node) {
			return sel.Node, true
		}
		if sel.Fallback != "" {
			return Choose(Selector{Kind: sel.Fallback}, eligible, home, cursor, draw)
		}
	}
	return "", false
}

// MovesCursor reports whether the choice of n by this selector moves the supervisor's round_robin cursor to it (S29).
func (s Selector) MovesCursor(n NodeName) bool {
	return s.Kind == SelectRoundRobin || s.Kind == SelectNode && s.Fallback == SelectRoundRobin && n != s.Node
}

// Pinned reports whether the selector allows only s.Node (S26).
func (s Selector) Pinned() bool { return s.Kind == SelectNode && s.Fallback == "" }

func among(eligible []Candidate, n NodeName) bool {
	i := sort.Search(len(eligible), func(i int) bool { return eligible[i].Name >= n })
	return i < len(eligible) && eligible[i].Name == n
}

func leastLoaded(eligible []Candidate) NodeName {
	best := eligible[0]
	for _, c := range eligible[1:] {
		if c.Children < best.Children || c.Children == best.Children && c.FreeMemory > best.FreeMemory {
			best = c
		}
	}
	return best.Name
}
