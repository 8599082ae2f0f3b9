package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// catchUpWait is how long a stale read waits for a replica that is behind while there is a leader. The
// view usually learns of a change a moment before the replica does.
const catchUpWait = 250 * time.Millisecond

// readStale asks the local replica, and then the other servers in turn, until one can answer.
func (n *Node) readStale(ctx context.Context, q Query) (a Answer, err error) {
	err = &sup.Problem{Code: sup.CodeNoLeader, Node: n.cfg.Name, Detail: "this agent cannot reach any server"}
	var silent []sup.NodeName
	if s := n.server(); s != nil {
		silent, _ = n.router.Outage() // an agent has no other source, so it always tries them
		a, err = s.readReplica(ctx, q)
		if !hasCode(err, sup.CodeNoLeader) {
			return a, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx)+q.Wait)
	defer cancel()
	for _, s := range n.peers.Book.All() {
		if s.Name == n.cfg.Name || slices.Contains(silent, s.Name) {
			continue
		}
		switch a, failure := n.readAt(ctx, s, q); {
		case hasCode(failure, sup.CodeNoLeader):
			err = failure
		case failure == nil || errors.As(failure, new(*sup.Problem)):
			return a, failure
		}
	}
	return Answer{}, err
}

// readAt queries one server, with a timeout so that a paused server does not block the others.
func (n *Node) readAt(ctx context.Context, s peers.Server, q Query) (a Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.port.Timeout(staleReadTimeout)+q.Wait)
	defer cancel()
	err = n.port.Call(ctx, s.Addr, s.Name, methodRead, q, &a)
	return a, err
}

// readReplica answers from this node's replica. A replica that is known to be behind reports what it has,
// but does not claim that anything is absent.
func (s *server) readReplica(ctx context.Context, q Query) (Answer, error) {
	if q.Kind == QueryEvents && q.Wait > 0 {
		if err := s.node.awaitEvents(ctx, q.Since, q.Wait); err != nil {
			return Answer{}, err
		}
	}
	a, err := s.answer(q)
	if !claimsAbsence(q, err) {
		return a, err
	}
	needed := s.knownIndex()
	if a.Index >= needed {
		return a, err
	}
	wait, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	if s.node.router.LeaderName() != "" && s.replica.FSM.WaitIndex(wait, needed) == nil {
		return s.answer(q)
	}
	return Answer{}, &sup.Problem{Code: sup.CodeNoLeader, Node: s.node.cfg.Name, Detail: fmt.Sprintf(
		"server %s has not caught up with the cluster, so its answer could be incomplete: %s", s.node.cfg.Name, s.node.router.Diagnosis())}
}

// knownIndex returns the index below which the replica is known to be behind.
func (s *server) knownIndex() uint64 {
	if s.IsLeader() {
		return 0
	}
	index := s.node.view.Load().ChangedAt
	if s.replica.Raft.CommitIndex() == 0 { // after a start, the log is replayed only once there is a leader
		return max(index, s.replica.Raft.LastIndex(), 1)
	}
	return max(index, s.replica.Committed())
}

// claimsAbsence reports whether the result of a query is "not found" or a list of workloads.
func claimsAbsence(q Query, err error) bool {
	if p, ok := errors.AsType[*sup.Problem](err); ok {
		return strings.HasSuffix(string(p.Code), "not_found")
	}
	return slices.Contains([]QueryKind{QuerySupervisors, QueryChildren, QuerySchedules, QueryNames}, q.Kind)
}

type outageReadsKey struct{}

// withOutageReads lets the linearizable reads of a context return stale data if there is no leader.
func withOutageReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, outageReadsKey{}, true)
}

// readDespiteOutage implements withOutageReads.
func (n *Node) readDespiteOutage(ctx context.Context, q Query) (Answer, error) {
	stale := q
	stale.Stale = true
	if n.router.LeaderName() == "" {
		a, err := n.readStale(ctx, stale)
		if _, lasting := n.router.Outage(); err == nil || lasting {
			return a, err
		}
		return n.atLeader.read.Call(ctx, q)
	}
	a, err := n.atLeader.read.Call(ctx, q)
	if hasCode(err, sup.CodeNoLeader) {
		return n.readStale(ctx, stale)
	}
	return a, err
}
