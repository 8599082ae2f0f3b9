package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/virtual"
)

const defaultTTL, defaultHeartbeat = 3 * time.Second, 500 * time.Millisecond

// withDefaultLease chooses three servers and an agent, whose failures are detected only by timeout.
func withDefaultLease(p *profile) {
	*p = profile{servers: 3, agents: 1, fastFailover: "off", ttl: defaultTTL, heartbeat: defaultHeartbeat}
}

// L1: with the default lease, a node tolerates 2.5 s of silence, and its children are replaced after 3.83 s,
// which leaves them the whole time for fencing.
func TestSilenceIsToleratedOrReplacedInTime(t *testing.T) {
	t.Parallel()
	if l := runVirtual(t, 1, "", withDefaultLease, (*randomCluster).silenceAgent); l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

func TestSilenceFindsMutants(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessRelease(t)
	const maxSchedules = 20 // a renewal may be the last of its batch
	for mutant, want := range map[leader.Mutant]string{
		leader.RoundsAlwaysBatched:    "a short silence cost a lease",
		leader.WaitFromConfirmation:   "the replacement was late",
		leader.WaitFromEarlierRenewal: "the time for fencing was cut short",
	} {
		t.Run(string(mutant), func(t *testing.T) {
			for seed := range uint64(maxSchedules) {
				if runVirtual(t, seed, mutant, withDefaultLease, (*randomCluster).silenceAgent).violation == want {
					return
				}
			}
			t.Errorf("none of %d schedules reported that %s", maxSchedules, want)
		})
	}
}

// silenceAgent isolates the agent briefly, and then for good. The tolerances cover the drift of the clocks.
func (c *randomCluster) silenceAgent() {
	const ms = time.Millisecond
	lease := fsm.Lease{TTL: int64(defaultTTL)}
	agent := c.hosts[c.servers]
	n := agent.process.Load().node.Load()
	// awaitGrant returns when the renewal of the next grant was sent.
	awaitGrant := func() time.Time {
		for last := n.agent.Status().Deadline; n.agent.Status().Deadline == last; {
			time.Sleep(5 * ms)
		}
		return time.Now().Add(time.Duration(n.agent.Status().Deadline-n.clock.Now()) - defaultTTL)
	}
	for _, phase := range []time.Duration{100 * ms, 440 * ms} {
		time.Sleep(time.Until(awaitGrant().Add(2*defaultHeartbeat + phase)))
		c.isolate(agent)
		time.Sleep(2450 * ms)
		c.net.Heal()
		time.Sleep(defaultTTL)
		if n.agent.Status().Lapses > 0 {
			c.fail("a short silence cost a lease")
			return
		}
	}
	a := c.actorOn(agent)
	c.lag.Store(int64(100 * ms))
	time.Sleep(defaultHeartbeat)
	sent := awaitGrant() // which has taken at least 200 ms
	if time.Since(sent) > defaultHeartbeat-10*ms {
		sent = sent.Add(defaultHeartbeat) // the next renewal has arrived, and will be confirmed
	}
	c.isolate(agent)
	c.lag.Store(0)
	time.Sleep(2 * defaultTTL)
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.startedAt.Sub(a.stoppingAt) < time.Duration(lease.Fence()+lease.TimerDelay()) {
		c.failLocked("the time for fencing was cut short")
	} else if a.startedAt.Sub(sent) > time.Duration(lease.Wait())+100*ms {
		c.failLocked("the replacement was late")
	}
}

// A leader with a large heap takes so long to exit that a follower may time out first.
func TestFastElectionAfterFollowerHasTimedOut(t *testing.T) {
	t.Parallel()
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		old, followers := c.roles()
		c.stalled.Store(&[2]string{old.addr, followers[0].addr}) // its name would win a tie
		for followers[0].raft().State() != raft.Candidate {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(20 * time.Millisecond) // the other follower refuses its pre-vote
		c.stalled.Store(nil)
		c.expectFastElection(old, followers[1])
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

// A server that has started the election is a candidate of the old term until it has saved the new one.
func TestFastElectionHasOneCandidate(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	for seed := range uint64(30) { // about one in ten has that order
		l := runVirtual(t, seed, "", withDefaultLease, func(c *randomCluster) {
			old, followers := c.roles()
			c.expectFastElection(old, followers[0])
		})
		if l.violation != "" {
			t.Fatalf("%s\n%s", l.violation, l.history())
		}
	}
}

func (h *host) raft() *raft.Raft { return h.process.Load().node.Load().server().replica.Raft }

// roles returns the leader, and the followers by name, once they have its whole log.
func (c *randomCluster) roles() (*host, []*host) {
	servers := c.hosts[:c.servers]
	for slices.ContainsFunc(servers, func(h *host) bool { return h.raft().LastIndex() != servers[0].raft().LastIndex() }) {
		time.Sleep(time.Millisecond)
	}
	i := slices.IndexFunc(servers, func(h *host) bool { return h.raft().State() == raft.Leader })
	return servers[i], slices.Concat(servers[:i], servers[i+1:])
}

// expectFastElection closes the sockets of the leader for good.
func (c *randomCluster) expectFastElection(old, next *host) {
	old.process.Load().node.Load().cfg.RPC.Listener.(*virtual.Process).Kill()
	time.Sleep(100 * time.Millisecond)
	if next.raft().State() != raft.Leader {
		c.fail("the election waited for a timeout")
	}
}

// actorOn returns the record of an actor that runs on a host.
func (c *randomCluster) actorOn(h *host) *actorRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.actors {
		if a.runsIn == h.process.Load() {
			return a
		}
	}
	panic(fmt.Sprint("no actor runs on ", h.name))
}
