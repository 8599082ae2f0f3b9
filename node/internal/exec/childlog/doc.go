// Package childlog is an implementation detail that reads a command's log as one stream across
// restarts and moves between nodes, with notes about those events. It reaches the cluster only through
// a [Source].
package childlog

import (
	"context"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// The types of a read, which the HTTP API shares.
type (
	Query  = backend.LogQuery
	Piece  = backend.LogPiece
	Reader = backend.LogReader
)

// Wait is the long-poll timeout of a read.
const Wait = time.Second

// Source provides child records and log pages.
type Source interface {
	// Child returns a child's record, from the local replica if stale is set.
	Child(ctx context.Context, k sup.Key, stale bool) (Record, error)
	// Read reads a part of a log at a node.
	Read(ctx context.Context, at sup.NodeName, q guardian.LogRead) (guardian.LogPage, error)
	// Others lists the other reachable nodes that have a log of the child, most recent first.
	Others(ctx context.Context, k sup.Key, than sup.NodeName) []string
}

// Record holds the child details that a stream needs.
type Record struct {
	Behavior string
	Status   sup.Status
	Node     sup.NodeName    // empty if the child is not placed
	Last     sup.NodeName    // where it last started, if anywhere
	Inc      sup.Incarnation // on Node
	Exit     string          // how the last incarnation ended
}
