package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Revoked returns the revocations, sorted by node. The slice must not be modified.
func (s *State) Revoked() []Revoked { return s.revoked }

// revoke revokes a node's certificates. It returns false if the revocation list is full.
func (tx *txn) revoke(n sup.NodeName) bool {
	at, listed := slices.BinarySearchFunc(tx.revoked, n, func(r Revoked, n sup.NodeName) int {
		return strings.Compare(string(r.Node), string(n))
	})
	switch {
	case listed:
		tx.revoked = slices.Clone(tx.revoked)
		tx.revoked[at].Wall = tx.wall
	case len(tx.revoked) >= MaxNodes:
		return false
	default:
		tx.revoked = slices.Insert(slices.Clone(tx.revoked), at, Revoked{n, tx.wall})
	}
	return true
}

// forgetNode removes the record of an agent that is gone. It refuses a server, and a node that
// still has a session or slots.
func (tx *txn) forgetNode(c *ForgetNode) Result {
	i, known := tx.memberAt(c.Node)
	// A server that was lost in a recovery is no member, but MayHideVolumes lists it until it is removed.
	if !known && tx.has(feature.Volumes) && tx.WasServer(c.Node) && !c.Revoke {
		if p := tx.protectVolumes(c); p != nil {
			return refused(p)
		}
		tx.forgetLostServers(func(n sup.NodeName) bool { return n == c.Node })
		return Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
	}
	if !known { // a node that was removed earlier can still have its certificates revoked
		if _, listed := tx.forgotAt(c.Node); !listed || !c.Revoke {
			return refused(tx.nodeNotFound(c.Node))
		}
		if !tx.revoke(c.Node) {
			return refused(tx.quota("", "", "nodes with revoked certificates", MaxNodes))
		}
		return Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
	}
	m := tx.members[i]
	switch n := m.node; {
	case n.Voter:
		why := "it is one of cluster.servers, and the servers of a cluster stay"
		if tx.has(feature.RecordedServers) {
			why = fmt.Sprintf("it is a server: run `supnode servers remove %s` first", n.Name)
		}
		return refused(nodeInUse(c.Node, why))
	case n.Live():
		return refused(nodeInUse(c.Node, fmt.Sprintf("it is %s: drain it, stop its process, and remove it when it has left", n.Status)))
	case m.lost.len() > 0:
		return refused(nodeInUse(c.Node, "its children are being placed elsewhere; try again in a moment"))
	case tx.NeedsRelease(c.Node):
		return refused(ReleaseRequired(c.Node))
	}
	if p := tx.protectVolumes(c); p != nil {
		return refused(p)
	}
	if c.Revoke && !tx.revoke(c.Node) {
		return refused(tx.quota("", "", "nodes with revoked certificates", MaxNodes))
	}
	tx.recordForgotten(m.node)
	tx.members = slices.Delete(slices.Clone(tx.members), i, i+1)
	delete(tx.byName, c.Node)
	tx.reviewPerNodeSets(c.Node)
	tx.noteNode(c.Node)
	return Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
}

// recordForgotten keeps the last session of a removed node. A full list loses its oldest session.
func (tx *txn) recordForgotten(n *Node) {
	tx.clearForgotten(n.Name)
	if len(tx.forgot) >= MaxNodes {
		oldest := 0
		for k, f := range tx.forgot {
			if f.Session.Less(tx.forgot[oldest].Session) {
				oldest = k
			}
		}
		tx.forgot = slices.Delete(slices.Clone(tx.forgot), oldest, oldest+1)
	}
	at, _ := tx.forgotAt(n.Name)
	tx.forgot = slices.Insert(slices.Clone(tx.forgot), at, forgotten{n.Name, n.Session})
}

// protectVolumes refuses the unconfirmed removal of a node that has the current copy of a volume.
func (tx *txn) protectVolumes(c *ForgetNode) *sup.Problem {
	const maxNamed = 10
	names := tx.VolumesOn(c.Node)
	if len(names) == 0 || c.WithVolumes || !tx.has(feature.VolumeRemovalGuard) {
		return nil
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", len(names)-maxNamed))
	}
	return nodeInUse(c.Node, fmt.Sprintf("it has the only current copy of these volumes: %s; start it and run `supnode volumes move`, "+
		"or add --yes to remove it anyway", strings.Join(names, ", ")))
}

// clearForgotten deletes the record of a removed node when its name registers again.
func (tx *txn) clearForgotten(n sup.NodeName) {
	if at, listed := tx.forgotAt(n); listed {
		tx.forgot = slices.Delete(slices.Clone(tx.forgot), at, at+1)
	}
}

func (s *State) forgotAt(n sup.NodeName) (int, bool) {
	return slices.BinarySearchFunc(s.forgot, n, func(f forgotten, n sup.NodeName) int {
		return strings.Compare(string(f.Node), string(n))
	})
}

// Forgotten returns the last session of a removed node, or false if it was not removed.
func (s *State) Forgotten(n sup.NodeName) (sup.Session, bool) {
	if at, listed := s.forgotAt(n); listed {
		return s.forgot[at].Session, true
	}
	return sup.Session{}, false
}
