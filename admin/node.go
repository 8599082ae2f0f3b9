package admin

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// Backend is the minimum that [New] needs from a node. Its errors are *supervisor.Problem or the
// context's error. Routes that need another method of *node.Node answer older_nodes without it.
type Backend interface {
	Name() sup.NodeName
	// Do returns when the outcome of cmd is known. key is the client's idempotency key.
	Do(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error)
	// DoCommitted is like Do but returns as soon as cmd is committed.
	DoCommitted(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error)
	Read(ctx context.Context, q node.Query) (node.Answer, error)
	// CallChild and CastChild send a message to an actor on any node. Without an idempotency key,
	// nothing is written to the log.
	CallChild(ctx context.Context, k sup.Key, in actor.Incoming, timeout time.Duration, key string) (json.RawMessage, error)
	CastChild(ctx context.Context, k sup.Key, in actor.Incoming, key string) error
	Logs(ctx context.Context, q node.LogQuery) (node.LogReader, error)
	// TransferLeadership returns the new leader. If to is empty, any server may be chosen.
	TransferLeadership(ctx context.Context, to sup.NodeName) (sup.NodeName, error)
	Status() node.Status
	Ready() node.Ready
	// Metrics returns the node's metrics, to which the handler adds its own.
	Metrics() prometheus.Gatherer
}

// Node is a [Backend] that also manages commands, servers and backups. *node.Node implements it.
type Node interface {
	Backend
	// SignalChild sends a signal to a command's main process. ctx may carry an idempotency key.
	SignalChild(ctx context.Context, k sup.Key, signal string) error
	// PutCheckpoint replaces a child's checkpoint, or deletes it if state is nil.
	PutCheckpoint(ctx context.Context, child sup.Ref, state []byte) error
	// Connect connects to a TCP port of a command, identified by key or by global name.
	Connect(ctx context.Context, k sup.Key, name string, port int) (*node.Tunnel, error)
	// AddServer and ReplaceServer return when the server is a voter or the leader timeout expires.
	AddServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error)
	ReplaceServer(ctx context.Context, name sup.NodeName) (sup.ServerInfo, error)
	RemoveServer(ctx context.Context, name sup.NodeName) error
	// Backup returns a snapshot of the replicated state.
	Backup(ctx context.Context) (io.WriterTo, error)
	// Permit asks the leader to authorize the client in ctx when this node has no tokens.
	Permit(ctx context.Context) error
}
