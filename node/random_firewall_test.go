package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/virtual"
)

// leader returns the server that grants leases, or nil.
func (c *randomCluster) leader() *host {
	for _, h := range c.hosts {
		if n := h.running(); n != nil && n.isLeader() {
			return h
		}
	}
	return nil
}

// except returns the other hosts.
func (c *randomCluster) except(hosts ...*host) []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return slices.Contains(hosts, h) })
}

// blockPort drops all packets to the port of a host. The connections that the host opens still work.
func (c *randomCluster) blockPort(h *host) {
	c.net.Break(h.addr, virtual.AcceptsNothing)
	c.net.Silence(func(dialer, listener string) bool { return listener == h.addr && dialer != h.addr })
}

// closePortForGood closes the leader's port and restarts an agent, which needs a new connection.
func (c *randomCluster) closePortForGood() {
	closed := c.leader()
	if c.servers == 1 || closed == nil {
		return
	}
	c.note("FAULT close port for good: %s", closed.name)
	c.net.Break(closed.addr, virtual.AcceptsNothing)
	c.hosts[c.servers].process.Load().crash()
	time.Sleep(randomTTL)
	c.awaitRecovery()
}

// awaitLeader waits until h leads, and repeats a transfer to it that fails.
func (c *randomCluster) awaitLeader(h *host) {
	c.await(func() string {
		if _, err := h.running().TransferLeadership(c.ctx, h.name); c.leader() != h {
			return "the transfer to " + string(h.name) + " has not ended: " + errorString(err)
		}
		return ""
	})
	time.Sleep(defaultTTL)
}

func errorString(err error) string { return strings.Join(errorText(err), "") }

func TestL10UnreachableLeaderIsReplacedBeforeLeasesEnd(t *testing.T) {
	t.Parallel()
	runElections(t, 3, func(c *randomCluster) {
		old, _ := c.roles()
		time.Sleep(c.upTo(defaultTTL))
		c.blockPort(old)
		c.expectNoLapse(c.hosts...)
		if c.leader() == old {
			c.fail("%s still leads", old.name)
			return
		}
		time.Sleep(defaultTTL)
		c.expectClosedPorts(c.leader(), old)
	})
}

// The closed server wins by its name. The third server stays down, so only one voter can dial.
func TestL10ClosedServerThatWinsElectionHandsOver(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	runElections(t, 2, func(c *randomCluster) {
		closed, open, lost := c.hosts[0], c.hosts[1], c.hosts[2]
		c.awaitLeader(lost)
		c.net.Break(closed.addr, virtual.AcceptsNothing)
		c.roles()
		lost.running().cfg.RPC.Listener.(*virtual.Process).Kill()
		c.expectNoLapse(c.except(lost)...)
		if c.leader() != open {
			c.fail("%s does not lead", open.name)
		}
	})
}

func TestL10LeaderStaysIfEveryPortIsClosed(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	runElections(t, 1, func(c *randomCluster) {
		old, _ := c.roles()
		term := old.raft().CurrentTerm()
		time.Sleep(defaultTTL) // until the servers have called each other
		for _, h := range c.hosts[:c.servers] {
			c.net.Break(h.addr, virtual.AcceptsNothing)
		}
		time.Sleep(30 * time.Second)
		if c.expectNoLapse(c.hosts...); old.raft().CurrentTerm() != term {
			c.fail("an election was held")
		}
		c.expectClosedPorts(old, c.hosts[:c.servers]...)
	})
}

func TestL10ClosedFollowerIsReportedAndNotChosen(t *testing.T) {
	t.Parallel()
	runElections(t, 1, func(c *randomCluster) {
		old, followers := c.roles()
		time.Sleep(defaultTTL)
		c.expectClosedPorts(old)
		c.net.Break(followers[0].addr, virtual.AcceptsNothing)
		expectRefusal := func(why string) {
			_, err := old.running().TransferLeadership(c.ctx, followers[0].name)
			if !strings.Contains(errorString(err), why) || c.leader() != old {
				c.fail("the transfer to the closed server returned %v, want %q", err, why)
			}
		}
		expectRefusal("voters can connect to it")
		time.Sleep(8 * time.Second)
		c.expectClosedPorts(old, followers[0])
		c.expectClosedPorts(followers[0], followers[0])
		expectRefusal("voters can connect to it")
		c.net.Heal()
		time.Sleep(4 * time.Second)
		c.expectClosedPorts(old)
	})
}

// expectClosedPorts checks which servers the status of a host reports as closed.
func (c *randomCluster) expectClosedPorts(asked *host, want ...*host) {
	problems, err := asked.running().Problems(c.ctx)
	problems = slices.DeleteFunc(problems, func(p NodeProblem) bool { return p.Kind != health.PortClosed.Name })
	for _, h := range want {
		if !slices.ContainsFunc(problems, func(p NodeProblem) bool { return p.Node == h.name && strings.Contains(p.Detail, "firewall") }) {
			c.fail("%s does not report the port of %s", asked.name, h.name)
		}
	}
	if err != nil || len(problems) != len(want) {
		c.fail("%s reports %v and %v, want %d closed ports", asked.name, problems, err, len(want))
	}
}

// The load follows the leadership, so no transfer can help. The transfers must not delay the recovery either.
func TestL10OverloadedClusterRecoversAsFastAsWithoutTheRule(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessLong(t)
	const seeds = 3
	recovery := map[leader.Mutant]time.Duration{}
	for _, mutant := range []leader.Mutant{"", election.WithoutL10} {
		for seed := range uint64(seeds) {
			l := runVirtual(t, seed, mutant, withDefaultLease, func(c *randomCluster) {
				c.overloadLeader(11 * defaultTTL)
				ended := time.Now()
				for slices.ContainsFunc(c.hosts, (*host).lacksLease) && time.Since(ended) < healingTime {
					time.Sleep(10 * time.Millisecond)
				}
				recovery[mutant] += time.Since(ended) / seeds
			})
			if l.violation != "" {
				t.Fatalf("%s\n%s", l.violation, l.history())
			}
		}
	}
	// The search of an agent without a lease pauses for a random part of the renewal interval.
	with, without := recovery[""], recovery[election.WithoutL10]
	t.Logf("the recovery takes %s, and %s without the rule", with, without)
	if with > without+defaultHeartbeat || without == 0 {
		t.Fail()
	}
}

// overloadLeader lets whichever server leads answer neither handshakes nor renewals for a while.
func (c *randomCluster) overloadLeader(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		c.net.Heal()
		for _, h := range c.hosts[:c.servers] {
			if h.raft().State() == raft.Leader {
				c.net.Break(h.addr, virtual.HandshakesHang)
				for _, other := range c.except(h) {
					c.net.Stall(other.addr, h.addr, min(defaultTTL, time.Until(end)))
				}
			}
		}
	}
	c.net.Heal()
}
