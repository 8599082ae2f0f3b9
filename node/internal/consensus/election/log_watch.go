package election

import (
	"context"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/replica"
)

const (
	// stallSamples is the number of samples in T_stall. They fall on the ticks of an idle leader's heartbeats.
	stallSamples = 10
	// hungSamples is how many samples must see the same pending write: 1/2 to 3/5 of T_stall.
	hungSamples = stallSamples/2 + 1
	// maxIdle is how long nothing may be committed or applied while Raft retries.
	maxIdle = 3 * replica.IOTimeout
	// maxSettled replaces maxIdle while the whole log is applied. It exceeds the time between Ticks.
	maxSettled = 2 * maxIdle
)

// logState is a sample of the log's progress.
type logState struct {
	committed, applied, written uint64
	writing                     bool
	settled                     bool // the whole log is committed and applied
	superseded                  bool // another server has a higher term
}

func (m *Manager) sampleLog() logState {
	writing, written := m.replica.Store.Writing()
	s := logState{committed: m.replica.Raft.CommitIndex(), applied: m.replica.FSM.Index(), written: written, writing: writing > 0}
	s.settled = !s.writing && s.committed == m.replica.Raft.LastIndex() && s.applied == m.replica.Committed()
	s.superseded = m.replica.Superseded()
	return s
}

// logWatch transfers leadership when the leader's log stalls. Raft would not, because heartbeats
// continue while the disk hangs. Slow progress is not a stall. It counts samples, not time, so that
// a paused process does not blame its disk.
type logWatch struct {
	period   func() time.Duration // T_stall / stallSamples, which may change
	sample   func() logState
	handOver func(ctx context.Context, why string, lagging bool) bool // reports success
}

// run returns true after a transfer or once another server has a higher term, or false when ctx is done.
func (w logWatch) run(ctx context.Context) bool {
	var last logState
	hung, still := 0, 0
	for {
		period := w.period()
		if !poll.Next(ctx, period) {
			return false
		}
		now := w.sample()
		hung, still = hung+1, still+1
		if !now.writing || now.written != last.written {
			hung = 0
		}
		// The leader's own writes are no progress: they continue while it cannot replicate.
		if now.committed != last.committed || now.applied != last.applied || now.settled != last.settled {
			still = 0
		}
		last = now
		limit := maxIdle
		if now.settled {
			limit = maxSettled
		}
		switch {
		case now.superseded:
			return true
		case hung == hungSamples:
			if w.handOver(ctx, "a disk write is stalled", false) {
				return true
			}
			hung = 0 // retry while the disk hangs
		case still >= int(limit/period):
			if w.handOver(ctx, "nothing was committed or applied for "+limit.String(), true) {
				return true
			}
			still = 0
		}
	}
}
