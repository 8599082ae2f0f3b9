package history

import "time"

// Timing reimplements the lease arithmetic of protocol.md, so that a mistake in the product's
// arithmetic shows as a violated bound.
type Timing struct {
	H   time.Duration `json:"h"`   // heartbeat_interval
	TTL time.Duration `json:"ttl"` // lease_ttl
}

// MaxTTL is the longest lease that supnode accepts.
const MaxTTL = time.Minute

// Fence is F = TTL/6: how long after its deadline a node may take to stop everything.
func (t Timing) Fence() time.Duration { return t.TTL / 6 }

// TimerDelay is δ = TTL/12: the worst delay of the fence timer.
func (t Timing) TimerDelay() time.Duration { return t.TTL / 12 }

// RaftTimeout is Raft's heartbeat, election and leader lease time-out.
func (t Timing) RaftTimeout() time.Duration { return t.TTL / 10 }

// Election is E = 5·HB + 50 ms: the worst election, with one split vote, and the barrier.
func (t Timing) Election() time.Duration { return 5*t.RaftTimeout() + 50*time.Millisecond }

// Wait is W = (TTL+F+δ)(1+ρ)², ρ = 1 %.
func (t Timing) Wait() time.Duration {
	return (t.TTL + t.Fence() + t.TimerDelay()) * 10201 / 10000
}

// Stopped is how long after the last grant a node may still run something: TTL, then F, then the worst timer.
func (t Timing) Stopped() time.Duration { return t.TTL + t.Fence() + t.TimerDelay() }

// Boot is the time allowed for a node to start on a busy two-core machine.
const Boot = 2 * time.Second

// End is the time allowed for a node to exit, in addition to its shutdown_timeout.
const End = 15 * time.Second

// Commits is the time allowed for the commits and process starts that complete a failover.
const Commits = time.Second

// Takeover bounds the time from a fault that leaves a quorum to the wanted set running without the victims: an election
// with a second split vote, the new leader's W (L3), a renewal that was under way, and the commits.
func (t Timing) Takeover() time.Duration { return 2*t.Election() + t.Wait() + 2*t.H + Commits }

// Recovery is T of I4, the time allowed for convergence after the last fault. It covers process
// startup, fencing and a takeover.
func (t Timing) Recovery() time.Duration { return Boot + t.Takeover() + t.Fence() + t.TimerDelay() }

// Quiet is the length of the stability check. It exceeds W, so that a failover in progress would be
// observed.
func (t Timing) Quiet() time.Duration { return t.Wait() + 2*t.H }
