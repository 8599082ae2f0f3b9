// Package childlog is an implementation detail that reads a command's log as one stream across
// restarts and moves between nodes, with notes about those events. It reaches the cluster only through
// a [Source].
package childlog

import (
	"context"
	"time"

	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// Query selects part of a child's output.
type Query struct {
	Supervisor sup.Name
	Child      sup.ChildID
	Node       sup.NodeName // read only this node; default: where the child runs or last ran
	Lines      int          // begin that many lines before the end; at most guardian.MaxLogLines
	After      string       // resume at a Piece's After; overrides Lines
	Follow     bool         // wait for new output, on any node
	NoWait     bool         // with Follow: return a keepalive immediately instead of waiting for output
	Times      bool         // prefix each line with its timestamp
	Run        uint64       // read only this run of a scheduled child, on the nodes of its attempts
	AllNodes   bool         // merge the logs of all nodes by time, unless Node, Run or After is set

	// Access selects the access log of the routes in the top-level Supervisor, or of all requests if that is
	// empty. Only Node, Lines, After and Follow apply to it.
	Access bool
}

// Piece is output, a note about the child, or a keepalive.
type Piece struct {
	Data        []byte
	Note        string
	Node        sup.NodeName // where Data was read
	Incarnation uint64       // that ran there
	// After is the position at which to resume. If it is empty, the previous position still
	// applies.
	After string
}

// Reader reads a log piece by piece.
type Reader interface {
	// Next returns the next piece, or io.EOF. An idle stream yields a keepalive every few seconds.
	Next(ctx context.Context) (Piece, error)
}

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
