package leader

import "github.com/hashicorp/raft"

const (
	// maxQueries bounds the concurrent term requests to one voter. Later rounds share a request.
	maxQueries = 2
	// Bounds of the pause after a request that confirmed nothing, in ns.
	minQueryPause, maxQueryPause = 5e6, 100e6
)

// Voters lets a Driver confirm its leadership without writing to a disk (L8).
type Voters interface {
	// Quorum does not block. It fails if this server must no longer grant leases.
	Quorum() (Quorum, error)
	// Term asks a voter for the highest term that it has saved.
	Term(quit <-chan struct{}, voter raft.ServerID) (uint64, error)
	// Committed returns the index of the last committed command, which may not be applied yet.
	Committed() uint64
}

// startRound begins a round without blocking.
func (d *Driver) startRound(c Confirm) {
	ask, outcome := d.renewals.Begin(c, d.opts.Voters.Quorum, d.opts.Clock.Now())
	d.deliverOutcome(outcome)
	for _, voter := range ask {
		d.mu.Lock()
		if !d.closed && d.queries[voter] < maxQueries {
			d.queries[voter]++
			d.tasks.Go(func() { d.queryTerm(voter) })
		}
		d.mu.Unlock()
	}
}

// queryTerm asks a voter for its term until no round needs its answer.
func (d *Driver) queryTerm(voter raft.ServerID) {
	for pause := int64(minQueryPause); d.termCtx.Err() == nil; {
		d.mu.Lock()
		round := d.renewals.Awaits(voter)
		if round == 0 {
			d.queries[voter]--
		}
		d.mu.Unlock()
		if round == 0 {
			return
		}
		if term, err := d.opts.Voters.Term(d.termCtx.Done(), voter); err == nil {
			d.deliverOutcome(d.renewals.Answer(voter, round, term, d.opts.Clock.Now()))
			if term <= d.opts.Machine.Term {
				continue
			}
		}
		d.sleepUntil(d.opts.Clock.Now() + pause)
		pause = min(2*pause, maxQueryPause)
	}
}

// sleepUntil returns early when the leadership ends.
func (d *Driver) sleepUntil(at Instant) {
	fired, release := d.opts.Clock.After(at)
	defer release()
	select {
	case <-fired:
	case <-d.termCtx.Done():
	}
}

// deliverOutcome sends the grants of successful rounds and tells the Machine.
func (d *Driver) deliverOutcome(o Outcome) {
	d.sendGrants(o.Grants)
	if o.Confirmed.Round == 0 {
		return
	}
	d.mu.Lock()
	d.confirmed.Round = max(d.confirmed.Round, o.Confirmed.Round)
	d.mu.Unlock()
	signal(d.wake)
}

// takeConfirmed adds the newest successful round to the events of the next step, ahead of the
// queued inputs.
func (d *Driver) takeConfirmed(events []Event) []Event {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.confirmed.Round != 0 {
		events = append(events, d.confirmed)
	}
	d.confirmed = Confirmed{}
	return events
}
