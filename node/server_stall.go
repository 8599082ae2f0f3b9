package node

import (
	"context"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/replica"
)

// A follower whose disk hangs keeps its lease and its children, but its replica stands still. Meanwhile it reads
// events and the places of actors from other servers, as an agent does.

// watchStall keeps s.stalled up to date until ctx is done.
func (s *server) watchStall(ctx context.Context) {
	n := s.node
	for poll.Next(ctx, n.peers.Stall()/2) {
		writing, _ := s.replica.Store.Writing()
		stalled := false
		if writing >= n.peers.Stall()/2 {
			leader, _ := n.router.Connection()
			stalled = leader != "" && leader != n.cfg.Name
		}
		if s.stalled.Swap(stalled) != stalled {
			n.events.Wake()
			n.childChanges.WakeAll()
		}
	}
}

// lackOfRoom explains why a write waits for room, or returns "".
func (s *server) lackOfRoom() string {
	cause := s.awaitsRoom.Load()
	if cause == nil {
		return ""
	}
	return "its disk is full; commands keep running, but nothing is changed or restarted until there is room: " + (*cause).Error()
}

// locatorNode hides a replica that stands still from the locator.
type locatorNode struct{ adapter }

func (l locatorNode) Replica() *replica.Replica {
	if s := l.currentServer(); s != nil {
		return s.replica
	}
	return nil
}

func (l locatorNode) StateRevision() uint64 {
	if s := l.currentServer(); s != nil {
		return s.applies.Load() + 1
	}
	return 0
}
