package node

import (
	"context"
	"testing"
	"time"
)

// A NAT gateway forgets an agent's connections. However large the cluster is, the agent reconnects in time.
func TestL7SilentConnectionCostsNoLeaseAtLargestStagger(t *testing.T) {
	t.Parallel()
	largest := func(p *profile) {
		withDefaultLease(p)
		p.stagger = defaultTTL / 6
	}
	l := runVirtual(t, 1, "", largest, func(c *randomCluster) {
		agent := c.hosts[c.servers]
		for range 4 {
			time.Sleep(c.upTo(defaultHeartbeat))
			c.net.Silence(func(dialer, _ string) bool { return dialer == agent.addr })
			c.expectNoLapse(agent)
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

func TestAgentOfLargeClusterFollowsNoEventsForItsReports(t *testing.T) {
	t.Parallel()
	large := func(p *profile) {
		withDefaultLease(p)
		p.stagger = defaultTTL / 60
	}
	l := runVirtual(t, 1, "", large, func(c *randomCluster) {
		ctx, cancel := context.WithTimeout(c.ctx, time.Second)
		defer cancel()
		if c.hosts[c.servers].running().reportGivingUp(ctx); ctx.Err() != nil {
			t.Error("the agent follows the events")
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

func TestF3NodeIsBusyWhileItsGrantIsLateOrItsLeaderIsNew(t *testing.T) {
	t.Parallel()
	runElections(t, 1, func(c *randomCluster) {
		agent := c.hosts[c.servers]
		expectAfter := func(wait time.Duration, busy bool, when string) {
			time.Sleep(wait)
			if agent.running().host.Busy() != busy {
				c.fail("%s: busy is not %t", when, busy)
			}
		}
		expectAfter(defaultTTL, false, "at first")
		c.isolate(agent)
		expectAfter(time.Second, true, "without grants")
		c.net.Heal()
		expectAfter(time.Second, false, "with grants again")
		old, followers := c.roles()
		if _, err := old.running().TransferLeadership(c.ctx, followers[0].name); err != nil {
			c.fail("the transfer returned %v", err)
		}
		expectAfter(defaultTTL/2, true, "under a new leader")
		expectAfter(defaultTTL, false, "one lease later")
	})
}
