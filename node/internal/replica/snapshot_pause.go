package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// pauseTimeouts is how long a snapshot pauses, in election timeouts. That is one lease.
const pauseTimeouts = 10

// pauseOnLeaderChange returns a function that blocks for d the first time that it finds leader
// changed. Writing and verifying a large snapshot occupies two cores, which the next leader and its
// followers need to renew every lease.
func pauseOnLeaderChange(ctx context.Context, leader func() raft.ServerID, d time.Duration) func() {
	was, paused := leader(), false
	return func() {
		if paused || leader() == was {
			return
		}
		paused = true
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
}

func (r *Replica) leaderID() raft.ServerID {
	_, id := r.Raft.LeaderWithID()
	return id
}

// pausingSink calls pause before each write.
type pausingSink struct {
	raft.SnapshotSink
	pause func()
}

func (s pausingSink) Write(b []byte) (int, error) {
	s.pause()
	return s.SnapshotSink.Write(b)
}
