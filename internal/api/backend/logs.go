package backend

import (
	"context"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// AllLines is the LogQuery.Lines that selects all retained output.
const AllLines = -1

// LogQuery selects part of a child's output.
type LogQuery struct {
	Supervisor sup.Name
	Child      sup.ChildID
	Node       sup.NodeName // read only this node; default: where the child runs or last ran
	Lines      int          // begin that many lines before the end; the node limits it
	Since      time.Time    // and no earlier than this, unless Run is set
	After      string       // resume at a LogPiece's After; overrides Lines
	Follow     bool         // wait for new output, on any node
	NoWait     bool         // with Follow: return a keepalive immediately instead of waiting for output
	Times      bool         // prefix each line with its timestamp
	Run        uint64       // read only this run of a scheduled child, on the nodes of its attempts
	AllNodes   bool         // merge the logs of all nodes by time, unless Node, Run or After is set

	// Access selects the access log of the routes in the top-level Supervisor, or of all requests if that is
	// empty. Only Node, Lines, Since, After and Follow apply to it.
	Access bool
}

// SinceMilli returns Since in Unix ms, or 0 if it excludes nothing.
func (q LogQuery) SinceMilli() int64 { return max(0, q.Since.UnixMilli()) }

// LogPiece is output, a note about the child, or a keepalive.
type LogPiece struct {
	Data        []byte
	Note        string
	Node        sup.NodeName // where Data was read
	Incarnation uint64       // that ran there
	Split       bool         // the stream of every byte of Data is known
	Stderr      [][2]int     // with Split, the start and end of each part of Data from stderr
	// After is the position at which to resume. If it is empty, the previous position still
	// applies.
	After string
}

// LogReader reads a log piece by piece.
type LogReader interface {
	// Next returns the next piece, or io.EOF. An idle stream yields a keepalive every few seconds.
	Next(ctx context.Context) (LogPiece, error)
}
