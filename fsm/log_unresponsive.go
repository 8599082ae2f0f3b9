package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Unresponsive names the live nodes that the leader has not heard from lately. They may be lost although
// their leases have yet to expire, so no planned stop relies on their replicas (S52).
type Unresponsive struct {
	Nodes []sup.NodeName `cbor:"1,keyasint,omitempty"` // sorted
	All   bool           `cbor:"2,keyasint,omitempty"` // there are too many to list
}

// has reports whether a node is unresponsive. s may be nil.
func (s *Unresponsive) has(n sup.NodeName) bool {
	if s == nil || n == "" {
		return false
	}
	_, listed := slices.BinarySearch(s.Nodes, n)
	return listed || s.All
}
