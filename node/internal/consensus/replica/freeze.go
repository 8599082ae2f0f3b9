package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/poll"
)

// A candidate that replaces a running leader loses if a voter receives one more entry than it has. The
// leader prevents that if it takes part, and the voters do otherwise.

// FreezeLog keeps the followers' logs from growing beyond the returned index until resume is called, so
// that a candidate with that entry gets their votes. It holds back proposals, and waits at most timeout
// for those that Raft has already taken. Any that reach the disk later are not replicated.
func (r *Replica) FreezeLog(timeout time.Duration) (last uint64, resume func()) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	paused := false
	select {
	case r.proposer.turn <- struct{}{}:
		paused = true
	case <-ctx.Done():
	}
	r.awaitWrites(ctx)
	f := &freeze{last: r.Raft.LastIndex(), ended: make(chan struct{})}
	r.retrying.frozen.Store(f)
	return f.last, func() {
		r.retrying.frozen.CompareAndSwap(f, nil)
		close(f.ended)
		if paused {
			<-r.proposer.turn
		}
	}
}

// freeze holds back the replication of entries after last.
type freeze struct {
	last  uint64
	ended chan struct{}
}

// RefuseEntries rejects the entries of the leader of term for a while. It returns when those already
// accepted are in the log, or ctx is done.
func (r *Replica) RefuseEntries(ctx context.Context, term uint64, length time.Duration) {
	r.refusal.Store(&refusal{term, time.Now().Add(length)})
	r.awaitWrites(ctx)
}

type refusal struct {
	term  uint64
	until time.Time
}

var errReplacingLeader = errors.New("the other servers are replacing this leader")

func (r *Replica) refuses(req *raft.AppendEntriesRequest) bool {
	f := r.refusal.Load()
	return f != nil && f.term == req.Term && len(req.Entries) > 0 && time.Now().Before(f.until)
}

func (r *Replica) awaitWrites(ctx context.Context) {
	for writing, _ := r.Store.Writing(); writing > 0 && poll.Sleep(ctx, time.Millisecond); {
		writing, _ = r.Store.Writing()
	}
}
