package rpc

import (
	"errors"
	"fmt"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

var (
	// ErrClosed means that the port or connection was closed locally.
	ErrClosed = errors.New("rpc: closed")
	// ErrOutcomeUnknown means that a request was sent but no response arrived, so it may have been
	// executed. Only a request with an idempotency key is safe to retry.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrFrameTooLarge means that a frame exceeds MaxFrame. No part of it was sent.
	ErrFrameTooLarge = errors.New("frame is too large")
)

// NotLeader is returned by a node that is not the leader, and names the leader if known. When a
// handler returns it, the caller receives the same type.
type NotLeader struct {
	Leader sup.NodeName // empty = not known
	Addr   string       // of the leader's node port; empty = not known
	Relays bool         // the node offers to relay a sync stream to the leader
}

func (e *NotLeader) Error() string {
	if e.Leader == "" {
		return "not the leader, and no leader is known"
	}
	return fmt.Sprintf("not the leader; the leader is %s at %s", e.Leader, e.Addr)
}

// RefusedError means that the peer rejected the handshake, or is too old. Either way it is running. Why has the
// reason and the remedy.
type RefusedError struct {
	Node sup.NodeName // the node that was dialed
	Addr string
	Why  string
	// Cluster is the peer's cluster UUID, if a cluster mismatch was the reason.
	Cluster string
	// Recovered reports that Cluster was recovered from this node's cluster.
	Recovered bool
	// TooOld reports that this node ended the handshake, because the peer reads less than format.Oldest.
	TooOld bool
}

func (e *RefusedError) Error() string {
	if e.TooOld {
		return e.Why
	}
	return fmt.Sprintf("node %s at %s refused the connection: %s", e.Node, e.Addr, e.Why)
}

// TurnedAway reports whether a dial failed because of configuration or credentials, in which case
// an immediate retry would fail too.
func TurnedAway(err error) bool {
	return errors.As(err, new(*RefusedError)) || errors.As(err, new(*certificateError)) ||
		errors.Is(err, errNotOurs) || errors.Is(err, errAlert)
}

// RemoteError is the error of a handler on another node that is neither a *supervisor.Problem nor a *NotLeader.
type RemoteError struct {
	Node sup.NodeName
	Text string
}

func (e *RemoteError) Error() string { return fmt.Sprintf("node %s: %s", e.Node, e.Text) }

// unserved marks the error for an unknown method. Nodes of formats 10 and 11 depend on this text.
const unserved = "is not served by node"

// Unserved reports whether the peer's version does not support the method.
func (e *RemoteError) Unserved() bool { return strings.Contains(e.Text, unserved) }

// busy returns the error for a call beyond a concurrency limit.
func busy(node sup.NodeName, what string, bound int) *sup.Problem {
	return &sup.Problem{Code: sup.CodeBusy, Node: node, Bound: int64(bound),
		Detail: fmt.Sprintf("node %s has %d %s in progress; try again later", node, bound, what)}
}
