package replica

import (
	"time"

	"github.com/hashicorp/raft"
)

// Two candidates whose pre-votes cross grant them to each other, and then each votes for itself. On slow
// links, that would happen in one round out of four, and the lease allows for only one split vote (L7). So
// one of the two learns late that its pre-vote has succeeded, and votes for the other meanwhile. Raft
// tolerates any delay of a reply.

// rival is a pre-vote of a candidate that takes precedence over this server.
type rival struct {
	term    uint64
	arrived time.Time
}

// noteRival records a pre-vote if its candidate has a longer log, or an equally long one and a lower ID.
func (t *followerTransport) noteRival(req *raft.RequestPreVoteRequest) {
	if _, leader := t.r.Raft.LeaderWithID(); leader != "" { // Raft refuses the pre-vote
		return
	}
	last := t.r.Raft.LastIndex()
	if req.LastLogIndex > last || req.LastLogIndex == last && raft.ServerID(req.ID) < t.r.id {
		t.rival.Store(&rival{term: req.Term, arrived: time.Now()})
	}
}

// delay returns how long to hold back the grant of a pre-vote for term. The rival's request for a vote is due
// one round trip after its pre-vote, and gets a second one. The grant still arrives before the election
// timeout, so a rival that cannot win costs no round.
func (r *rival) delay(term uint64, sent, granted time.Time, timeout time.Duration) time.Duration {
	if r == nil || r.term != term {
		return 0
	}
	roundTrip := granted.Sub(sent)
	return max(0, min(2*roundTrip-granted.Sub(r.arrived), timeout*7/8-roundTrip))
}

// yieldToRival delays the grant of a pre-vote that was sent at the given time.
func (t *followerTransport) yieldToRival(term uint64, sent time.Time) {
	if delay := t.rival.Load().delay(term, sent, time.Now(), t.r.Timeout); delay > 0 {
		select {
		case <-time.After(delay):
		case <-t.r.quiet.stopped: // Raft closes the transport only after this call
		}
	}
}
