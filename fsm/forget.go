package fsm

import (
	"fmt"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// forgotten records a removed node's last session, so that a returning agent is not mistaken for
// one from before a restore.
type forgotten struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	Session sup.Session  `cbor:"2,keyasint"`
}

// Revoked permanently rejects a node's certificates that were issued before its removal.
type Revoked struct {
	Node sup.NodeName `cbor:"1,keyasint"`
	Wall int64        `cbor:"2,keyasint"` // when it was removed
}

// Revoked returns the revocations, sorted by node. The slice must not be modified.
func (s *State) Revoked() []Revoked { return s.revoked }

// revoke revokes a node's certificates. It returns false if the revocation list is full.
func (s *State) revoke(n sup.NodeName) bool {
	at, was := slices.BinarySearchFunc(s.revoked, n, func(r Revoked, n sup.NodeName) int {
		return strings.Compare(string(r.Node), string(n))
	})
	switch {
	case was:
		s.revoked = slices.Clone(s.revoked)
		s.revoked[at].Wall = s.wall
	case len(s.revoked) >= MaxNodes:
		return false
	default:
		s.revoked = slices.Insert(slices.Clone(s.revoked), at, Revoked{n, s.wall})
	}
	return true
}

// forgetNode removes the record of an agent that is gone. It holds no slots: its session is over.
func (s *State) forgetNode(c *ForgetNode) Result {
	i, known := s.memberAt(c.Node)
	if !known {
		if _, was := s.forgotAt(c.Node); !was || !c.Revoke {
			return refused(s.nodeNotFound(c.Node))
		}
		if !s.revoke(c.Node) {
			return refused(s.quota("", "", "nodes with revoked certificates", MaxNodes))
		}
		return Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
	}
	m := s.members[i]
	switch n := m.node; {
	case n.Voter:
		why := "it is one of cluster.servers, and the servers of a cluster stay"
		if s.version > 1 {
			why = fmt.Sprintf("it is a server: run `supnode servers remove %s` first", n.Name)
		}
		return refused(nodeInUse(c.Node, why))
	case n.Live():
		return refused(nodeInUse(c.Node, fmt.Sprintf("it is %s: drain it, stop its process, and remove it when it has left", n.Status)))
	case m.lost.len() > 0:
		return refused(nodeInUse(c.Node, "its children are being placed elsewhere; try again in a moment"))
	case s.NeedsRelease(c.Node):
		return refused(ReleaseRequired(c.Node))
	}
	if c.Revoke && !s.revoke(c.Node) {
		return refused(s.quota("", "", "nodes with revoked certificates", MaxNodes))
	}
	if at, was := s.forgotAt(c.Node); was {
		s.forgot = slices.Delete(slices.Clone(s.forgot), at, at+1)
	}
	if len(s.forgot) >= MaxNodes {
		oldest := 0
		for k, f := range s.forgot {
			if f.Session.Less(s.forgot[oldest].Session) {
				oldest = k
			}
		}
		s.forgot = slices.Delete(slices.Clone(s.forgot), oldest, oldest+1)
	}
	at, _ := s.forgotAt(c.Node)
	s.forgot = slices.Insert(slices.Clone(s.forgot), at, forgotten{c.Node, m.node.Session})
	s.members = slices.Delete(slices.Clone(s.members), i, i+1)
	delete(s.byName, c.Node)
	s.noteNode(c.Node)
	return Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
}

// clearForgotten deletes the record of a removed node when its name registers again.
func (s *State) clearForgotten(n sup.NodeName) {
	if at, was := s.forgotAt(n); was {
		s.forgot = slices.Delete(slices.Clone(s.forgot), at, at+1)
	}
}

func (s *State) forgotAt(n sup.NodeName) (int, bool) {
	return slices.BinarySearchFunc(s.forgot, n, func(f forgotten, n sup.NodeName) int {
		return strings.Compare(string(f.Node), string(n))
	})
}

// Forgotten returns the last session of a removed node, or false if it was not removed.
func (s *State) Forgotten(n sup.NodeName) (sup.Session, bool) {
	if at, was := s.forgotAt(n); was {
		return s.forgot[at].Session, true
	}
	return sup.Session{}, false
}
