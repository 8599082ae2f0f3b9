package replica

import (
	"context"

	"github.com/hashicorp/raft"
)

// newPacer is throttle.Busy.Pacer.
type newPacer func(context.Context) func()

// pacedSink slows the writing of a snapshot down while the node is busy (F3), and fails it once ctx is done.
type pacedSink struct {
	raft.SnapshotSink
	ctx  context.Context
	pace func()
}

func (s pacedSink) Write(b []byte) (int, error) {
	s.pace()
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	return s.SnapshotSink.Write(b)
}
