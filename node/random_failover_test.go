package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/leader"
	"github.com/supnode/supnode/test/machine"
)

const defaultTTL, defaultHeartbeat = 3 * time.Second, 500 * time.Millisecond

// withDefaultLease chooses three servers and an agent, whose failures are detected only by timeout.
func withDefaultLease(p *profile) {
	*p = profile{servers: 3, agents: 1, fastFailover: "off", ttl: defaultTTL, heartbeat: defaultHeartbeat}
}

// L1: with the default lease, a node tolerates 2.5 s of silence, and its children are replaced after 3.83 s,
// which leaves them the whole time for fencing.
func TestSilenceIsToleratedOrReplacedInTime(t *testing.T) {
	if l := runVirtual(t, 1, "", withDefaultLease, (*randomCluster).silenceAgent); l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

func TestSilenceFindsMutants(t *testing.T) {
	machine.SkipUnlessLong(t)
	const maxSchedules = 20 // a renewal may be the last of its batch
	for mutant, want := range map[leader.Mutant]string{
		leader.RoundsBatchedLikeEntries: "a short silence cost a lease",
		leader.WaitFromConfirmation:     "the replacement was late",
		leader.WaitFromEarlierRenewal:   "the time for fencing was cut short",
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
