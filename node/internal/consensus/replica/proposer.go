package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/leader"
)

// maxProposed bounds the proposal queue, including leftovers from a previous term.
const maxProposed = 4 * leader.MaxInFlight

// proposer passes entries to Raft in order. It uses no enqueue timeout, because an entry that timed
// out would have to be retried before any later one.
type proposer struct {
	raft    *raft.Raft
	queue   chan *proposal
	turn    chan struct{} // held while enqueuing an entry or transferring leadership
	stopped chan struct{} // closed when Raft has ended
}

// proposal is an entry that is queued for Raft or accepted by it.
type proposal struct {
	entry  []byte
	taken  chan struct{} // closed when Raft has it, or never will
	future *future

	since   time.Time
	observe CommitObserver
}

func newProposer(r *raft.Raft) *proposer {
	return &proposer{raft: r, queue: make(chan *proposal, maxProposed), turn: make(chan struct{}, 1), stopped: make(chan struct{})}
}

func (p *proposer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case next := <-p.queue:
			p.turn <- struct{}{}
			next.future = newFuture(p.raft.Apply(next.entry, 0), p.stopped)
			<-p.turn
			close(next.taken)
		}
	}
}

// Propose appends an entry to the log without blocking.
func (r *Replica) Propose(entry []byte) leader.Future {
	p := &proposal{entry: entry, taken: make(chan struct{}), since: time.Now(), observe: r.onCommit}
	select {
	case r.proposer.queue <- p:
	default:
		return rejected{fmt.Errorf("the proposal queue is full (%d entries)", maxProposed)}
	}
	return p
}

type rejected struct{ why error }

func (r rejected) Wait(context.Context) (fsm.Applied, error) { return fsm.Applied{}, r.why }

// Wait implements leader.Future.
func (p *proposal) Wait(ctx context.Context) (a fsm.Applied, err error) {
	defer func() { p.observe(time.Since(p.since), len(a.Results), err) }()
	select {
	case <-p.taken:
		return p.future.Wait(ctx)
	case <-ctx.Done():
		return fsm.Applied{}, ctx.Err()
	}
}

// CommitObserver receives the latency and command count of a proposal, or its error.
type CommitObserver func(latency time.Duration, commands int, err error)
