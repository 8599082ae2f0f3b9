package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxHold is the longest that a connect waits for a sibling. It leaves time for a last attempt.
	maxHold = connectTimeout - 500*time.Millisecond
	// listenWithin is how long a sibling that has begun to run still counts as starting.
	listenWithin = 10 * time.Second
	// tableLag is how long the table may take to show why a ready replica no longer runs.
	tableLag = 2 * time.Second
)

// A hold says how a connect continues after a failure. The zero value refuses it.
type hold struct {
	limit time.Duration // from the beginning of the connect
	retry bool          // no change of the table would announce that it can succeed
}

func (h hold) or(other hold) hold { return hold{max(h.limit, other.limit), h.retry || other.retry} }

// failedAttempt is an attempt to connect to one replica of a sibling.
type failedAttempt struct {
	code     sup.Code
	starting time.Duration // see name.startingFor
	ready    bool          // according to the table
	nodeDown bool
}

// hold is the rule for connects to siblings: they wait only for something that is being started or replaced,
// which may also be the replica's node.
func (a failedAttempt) hold() hold {
	switch {
	case a.nodeDown:
		return hold{}
	case a.code == codePortClosed:
		return hold{a.starting, true} // on the host's network, closedPorts keeps these attempts from the node
	case a.code == sup.CodeNotListening && a.ready: // it has just exited, or is being stopped
		return hold{limit: max(a.starting, tableLag)}
	case a.code == sup.CodeNotListening: // it is being launched
		return hold{limit: a.starting}
	}
	return hold{maxHold, true} // its node restarts, is busy or has another table
}

// startingFor returns how long a connect that began at the given time may wait for the sibling's start.
func (n *name) startingFor(began time.Time) time.Duration {
	if n.starting {
		return maxHold
	}
	left := time.Unix(0, n.launchedAt).Add(listenWithin).Sub(began)
	if left > 2*listenWithin+maxHold { // the clocks differ
		return 0
	}
	return min(max(left, 0), maxHold)
}

// connectSibling connects to a replica of a sibling.
func (s *server) connectSibling(ctx context.Context, q siblingRequest) (net.Conn, error) {
	began := time.Now()
	for pause := MinRetry; ; pause = min(2*pause, MaxRetry) {
		t := s.table.Load()
		conn, h, err := s.trySibling(ctx, t, q, began, pause > MinRetry)
		wait := h.limit - time.Since(began)
		if err == nil || wait <= 0 {
			return conn, err
		}
		if h.retry {
			wait = min(wait, pause)
		} else {
			// A replica can listen before it is ready. Doubling the time covers that with a few attempts.
			wait = min(wait, max(MaxRetry, time.Since(began)))
		}
		select {
		case <-t.outdated:
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// trySibling tries each replica once.
func (s *server) trySibling(ctx context.Context, t *table, q siblingRequest, began time.Time, retrying bool) (net.Conn, hold, error) {
	var starting time.Duration
	if n := t.networks[q.Supervisor]; n == nil {
		starting = tableLag // the table has yet to list the client
	} else if host := n.names[q.To.Addr()]; host != nil {
		starting = host.startingFor(began)
	}
	h := hold{limit: starting}
	p, err := t.siblingPool(q)
	if err != nil {
		return nil, h, err
	}
	unreachable := map[sup.NodeName]bool{}
	for b := range p.candidates(s.avoids) {
		if unreachable[b.Node] {
			continue
		}
		attempt := failedAttempt{starting: starting, ready: b.Ready, nodeDown: !b.Ready && t.isDown(b.Node)}
		var conn net.Conn
		if attempt.nodeDown {
			conn, err = s.dialDown(ctx, p, b)
		} else {
			conn, err = s.dial(ctx, p, b, retrying || !b.Ready)
		}
		if err == nil || ctx.Err() != nil {
			return conn, hold{}, err
		}
		if problem, ok := errors.AsType[*sup.Problem](err); ok {
			attempt.code = problem.Code
		}
		if attempt.code == sup.CodeNodeUnreachable {
			unreachable[b.Node] = true
			s.silent.Add(b.Node)
		}
		h = h.or(attempt.hold())
	}
	return nil, h, err
}

// isDown reports whether the cluster has declared another node down.
func (t *table) isDown(node sup.NodeName) bool {
	return node != t.Node && slices.ContainsFunc(t.Services.Nodes, func(n fsm.ServiceNode) bool { return n.Name == node && !n.Live })
}

// dialDown tries a replica that may still run on a node that is down. Only the first clients wait for that node.
func (s *server) dialDown(ctx context.Context, p *pool, b *fsm.Backend) (net.Conn, error) {
	if s.avoids(b.Node) && !s.remote.Ready(b.Node) {
		return nil, fmt.Errorf("child %s is on node %s, which is down", b.Key, b.Node)
	}
	ctx, cancel := context.WithTimeout(ctx, FailoverTimeout+s.table.Load().Latency)
	defer cancel()
	return s.dial(ctx, p, b, true)
}
