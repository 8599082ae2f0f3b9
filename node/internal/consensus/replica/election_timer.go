package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// roundWrites is a candidate's least timeout in disk writes. The candidate and a voter write one after the other,
	// and either may have to finish another write first.
	roundWrites = 3
	// quickRounds is the number of terms without a leader that keep the timeout, so that an ordinary split
	// vote is retried as quickly as the lease assumes (L5).
	quickRounds = 2
)

// electionTimer lengthens Raft's timeouts while no leader is known, so that an election can finish on
// slow disks. A failed pre-vote starts no term, so a server that is cut off does not back off.
//
// Raft calls it on its main goroutine, before that reads the timeouts.
type electionTimer struct {
	r     *Replica
	limit time.Duration // of the timeout; a request for a vote fails after that time anyway

	mu      sync.Mutex    // guards the fields below
	rounds  int           // terms since a leader was known
	backoff time.Duration // 0 during the quick rounds
}

// observe is a raft.FilterFn that selects no observation.
func (t *electionTimer) observe(o *raft.Observation) bool {
	if seen, ok := o.Data.(raft.LeaderObservation); ok && seen.LeaderID != "" {
		t.reset()
	} else if o.Data == raft.Candidate {
		t.extend(false)
	}
	return false
}

// reset restores the timeout that detects the failure of a leader and paces its heartbeats.
func (t *electionTimer) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rounds, t.backoff = 0, 0
	t.set(t.r.Timeout, t.r.Timeout)
}

// extend fits a candidate's timeout to the local disk. The other servers' disks may be slower, so it
// also doubles the timeouts with every new term after the quick rounds.
func (t *electionTimer) extend(newTerm bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if newTerm {
		t.rounds++
		if t.rounds >= quickRounds { // the running round keeps its timer
			t.backoff = min(2*max(t.backoff, t.r.Timeout), t.limit)
		}
	}
	follower := max(t.r.Timeout, t.backoff) // it would otherwise interrupt the candidate that it has voted for
	t.set(follower, max(follower, min(roundWrites*t.r.Store.WriteTime(), t.limit)))
}

func (t *electionTimer) set(follower, candidate time.Duration) {
	if t.r.mutant == fixedTimeouts || t.r.mutant == concurrentHeartbeats { // a change wakes Raft, which hides that race
		return
	}
	err := t.r.reconfigure(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = follower, candidate })
	if err != nil {
		t.r.log.Error("cannot change the election timeout", "timeout", candidate, "error", err)
	}
}

// timedTerms tells an electionTimer about new terms.
type timedTerms struct {
	raft.StableStore
	timer *electionTimer
}

func (s timedTerms) SetUint64(key []byte, value uint64) error {
	err := s.StableStore.SetUint64(key, value)
	if r := s.timer.r; string(key) == termKey && r.Started() && value > r.Raft.CurrentTerm() {
		s.timer.extend(true)
	}
	return err
}
