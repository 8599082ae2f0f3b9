package fsm

import (
	"cmp"
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Abandon frees a disconnected slot whose replace_after has expired and records its incarnation as
// an orphan (K8). It is stale unless the slot is Stopping or another node can take the child.
type Abandon struct {
	Key sup.Key         `cbor:"1,keyasint"`
	Inc sup.Incarnation `cbor:"2,keyasint"`
}

// Orphan is an abandoned incarnation that may still be running. The record outlives the child and its
// supervisor, so that a later child with the same key cannot run concurrently with it (K9).
type Orphan struct {
	Key             sup.Key         `cbor:"1,keyasint"`
	Inc             sup.Incarnation `cbor:"2,keyasint"`
	Node            sup.NodeName    `cbor:"3,keyasint"`
	ShutdownTimeout sup.Duration    `cbor:"4,keyasint"`
}

// orphans holds at most one orphan per key and node, oldest first. The slices are immutable.
type orphans map[sup.Key][]Orphan

func (x orphans) add(o Orphan) { x[o.Key] = append(slices.Clip(x[o.Key]), o) }

func (x orphans) remove(o Orphan) {
	x[o.Key] = slices.DeleteFunc(slices.Clone(x[o.Key]), func(other Orphan) bool { return other == o })
	if len(x[o.Key]) == 0 {
		delete(x, o.Key)
	}
}

// Orphans returns the orphans on a node, or on all nodes if n is empty, sorted by key and age.
func (s *State) Orphans(n sup.NodeName) (list []Orphan) {
	for _, of := range s.orphans { // any order: sorted below
		for _, o := range of {
			if n == "" || o.Node == n {
				list = append(list, o)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Orphan) int {
		return cmp.Or(cmp.Compare(a.Key.Supervisor, b.Key.Supervisor), cmp.Compare(a.Key.Child, b.Key.Child))
	})
	return list
}

// OrphansOf returns the orphans with a key. The caller must not modify the slice.
func (s *State) OrphansOf(k sup.Key) []Orphan { return s.orphans[k] }

// Orphan returns the record of an abandoned incarnation.
func (s *State) Orphan(k sup.Key, inc sup.Incarnation) (Orphan, bool) {
	for _, o := range s.orphans[k] {
		if o.Inc == inc {
			return o, true
		}
	}
	return Orphan{}, false
}

// ReplaceAt returns the cluster time from which a child may be abandoned, if there is one.
func (c *Child) ReplaceAt() (at int64, ok bool) {
	if !c.Disconnected() || c.Spec.ReplaceAfter == nil {
		return 0, false
	}
	return c.DisconnectedAt + int64(*c.Spec.ReplaceAfter), true
}

func (tx *txn) abandon(a *Abandon) Result {
	c := tx.Child(a.Key)
	if c == nil || c.Inc != a.Inc || tx.onHold {
		return stale()
	}
	if at, ok := c.ReplaceAt(); !ok || tx.clock < at || c.Phase != Stopping && tx.ineligibleReasons(c) != nil {
		return stale()
	}
	tx.orphans.add(Orphan{Key: c.Key, Inc: c.Inc, Node: c.Node, ShutdownTimeout: c.StopTimeout()})
	why := fmt.Sprintf("node %s was down for longer than replace_after (%s); this copy may still be running",
		c.Node, c.Spec.ReplaceAfter)
	tx.freeLost(tx.supervisors.Get(c.Key.Supervisor), []*Child{c}, why, true, nil)
	return Result{Status: OK}
}

func (s *State) prospectsOfAbandon(a *Abandon) []Prospect {
	if c := s.Child(a.Key); c != nil && c.Inc == a.Inc && c.Disconnected() {
		return s.prospectsOfSlots([]*Child{c}, nil)
	}
	return nil
}

// forgetOrphan drops the record of an orphan that is dead.
func (tx *txn) forgetOrphan(o Orphan) {
	tx.orphans.remove(o)
	tx.noteNode(o.Node) // eligibility has changed
}

func (tx *txn) forgetOrphans(n sup.NodeName) {
	for _, o := range tx.Orphans(n) {
		tx.forgetOrphan(o)
	}
}

// blockedByOrphan explains why an orphan keeps a child off a node, or returns "". Only a child
// with replace_after accepts a second copy, and never on the same node.
func (s *State) blockedByOrphan(c *Child, n sup.NodeName) string {
	for _, o := range s.orphans[c.Key] {
		if o.Node == n || c.Spec.ReplaceAfter == nil {
			return fmt.Sprintf("an earlier copy of the child may still be running on %s", o.Node)
		}
	}
	return ""
}

// checkOrphans verifies that orphans are on known nodes and that no slot conflicts with them.
func (s *State) checkOrphans() error {
	for _, o := range s.Orphans("") {
		if n := s.Node(o.Node); n == nil || n.Status == MemberLeft {
			return fmt.Errorf("C2: orphan %s is on node %s, which is gone", o.Key, o.Node)
		}
		if c := s.Child(o.Key); c != nil && c.Node != "" && s.blockedByOrphan(c, c.Node) != "" {
			return fmt.Errorf("C2: slot %s is held on %s despite its orphan on %s", o.Key, c.Node, o.Node)
		}
	}
	return nil
}
