package election

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// A link with a wrong MTU carries heartbeats, but no large entry, request or TLS handshake. Its leader may
// see nothing wrong, and may be unable to call anyone. Each follower therefore tests the link, and one
// that fails counts as a leader that is gone, so that the fast election replaces it.

const (
	// linkInterval is the time between tests of a link that works.
	linkInterval = 5 * time.Second
	// linkFailures is how many tests in a row must fail, so that a busy leader is not replaced.
	linkFailures = 4
)

// padding exceeds a jumbo frame, and cannot be compressed by a tunnel.
var padding = func() []byte {
	b := make([]byte, 9216)
	rand.Read(b)
	return b
}()

// watchLeaderLink tests the link to the leader until ctx is done.
func (m *Manager) watchLeaderLink(ctx context.Context) {
	var term uint64
	failures := 0
	for pause := linkInterval; poll.Sleep(ctx, pause); {
		_, id := m.replica.Raft.LeaderWithID()
		req := GoneRequest{Leader: rpc.NodeOf(id), Term: m.replica.Raft.CurrentTerm(), Padding: padding}
		if req.Term != term {
			term, failures = req.Term, 0
		}
		if id == "" || !m.follows(req) || !m.dropsLargePackets(ctx, req) {
			m.blockedTerm.Store(0)
			pause, failures = linkInterval, 0
			continue
		}
		pause, failures = m.replica.Timeout, failures+1
		if failures == linkFailures {
			m.log.Warn("the leader sends heartbeats but does not answer large requests; check the MTU of the network", "leader", req.Leader)
		}
		if failures >= linkFailures {
			m.blockedTerm.Store(req.Term)
			m.Suspect(req.Leader)
		}
	}
}

// dropsLargePackets reports whether a padded request got no answer. A refusal is an answer.
func (m *Manager) dropsLargePackets(ctx context.Context, req GoneRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, max(2*m.peers.CallTimeout(), m.replica.Timeout))
	defer cancel()
	err := m.peers.Port.Call(ctx, m.peers.Book.Addr(req.Leader), req.Leader, MethodGone, req, nil)
	_, refused := errors.AsType[*sup.Problem](err)
	_, failed := errors.AsType[*rpc.RemoteError](err)
	return err != nil && !refused && !failed
}

// refuseBlockedLeader keeps the log from growing during the election that req prepares, because the
// leader's small entries still arrive. It reports whether the leader is blocked.
func (m *Manager) refuseBlockedLeader(ctx context.Context, req GoneRequest) bool {
	blocked := len(req.Padding) > 0 && m.blockedTerm.Load() == req.Term
	if blocked {
		m.replica.RefuseEntries(ctx, req.Term, 2*m.probeTimeout())
	}
	return blocked
}
