package node

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// These are directed tests for the faults that TestWholeSystem has found, since its seeds do not replay.

func runDirected(t *testing.T, stagger time.Duration, run func(*randomCluster)) {
	t.Helper()
	tune := func(p *profile) {
		withDefaultLease(p)
		p.agents, p.stagger, p.changesServers = 2, stagger, true
	}
	if l := runVirtual(t, 1, "", tune, run); l.violation != "" {
		t.Fatalf("%s\n%s", l.violation, l.history())
	}
}

func (c *randomCluster) must(what string, err error) {
	if err != nil {
		c.fail("%s: %v", what, err)
	}
}

// readSource returns the server that answers a stale read of h.
func (c *randomCluster) readSource(h *host) *host {
	a, err := h.running().read(c.ctx, backend.Query{Kind: backend.QueryNodes, Stale: true})
	c.must("a stale read", err)
	for _, server := range c.hosts {
		if server.name == a.By {
			return server
		}
	}
	return h
}

func TestAgentLeavesItsFaultyReadSource(t *testing.T) {
	t.Parallel()
	faults := []hostFault{diskHangs}
	if machine.Integration {
		faults = append(faults, hostKilled, hostPowerCut, hostIsolated)
	}
	for _, fault := range faults {
		for _, stagger := range []time.Duration{0, defaultTTL / 12} {
			t.Run(fmt.Sprint(fault, ", stagger ", stagger), func(t *testing.T) {
				runDirected(t, stagger, func(c *randomCluster) { c.breakReadSource(fault) })
			})
		}
	}
}

func (c *randomCluster) breakReadSource(fault hostFault) {
	agent := c.hosts[c.servers]
	n, source := agent.running(), c.readSource(agent)
	if leads := source == c.leader(); leads != (c.stagger == 0) {
		c.fail("with a stagger of %s, the agent reads from %s (leads: %t)", c.stagger, source.name, leads)
	}
	seen, see := context.WithCancel(c.ctx)
	defer see()
	defer n.OnLifecycleEvent(func(e sup.Event) {
		if e.Supervisor == "later" {
			see()
		}
	})()
	time.Sleep(c.heartbeat) // the long poll begins
	c.breakHost(source, fault)
	time.Sleep(c.ttl + staleReadTimeout)
	c.must("start a supervisor", failureOnly(n.StartSupervisor(c.ctx, sup.Spec{Name: "later"})))
	time.Sleep(c.ttl / 2)
	if seen.Err() == nil {
		c.fail("the agent gets no events")
	}
	if began := time.Now(); c.readSource(agent) == source || time.Since(began) > c.heartbeat {
		c.fail("a stale read took %s, or went to the faulty server", time.Since(began))
	}
}

func TestStaleReadLeavesSilentLeader(t *testing.T) {
	t.Parallel()
	for i := range 3 {
		runDirected(t, 0, func(c *randomCluster) {
			agent, leader := c.hosts[c.servers], c.hosts[i]
			c.must("transfer", failureOnly(agent.running().TransferLeadership(c.ctx, leader.name)))
			time.Sleep(c.ttl)
			c.readSource(agent) // opens the connection
			c.breakHost(leader, hostIsolated)
			if began := time.Now(); c.readSource(agent) == leader || time.Since(began) > c.ttl*2/3 {
				c.fail("with %s silent, the first stale read took %s", leader.name, time.Since(began))
			}
		})
	}
}

func TestStaleReadLeavesSilentLeaderWithoutSuccessor(t *testing.T) {
	t.Parallel()
	runDirected(t, 0, func(c *randomCluster) {
		agent, leader, survivor := c.hosts[c.servers], c.hosts[0], c.hosts[1]
		c.must("transfer", failureOnly(agent.running().TransferLeadership(c.ctx, leader.name)))
		time.Sleep(c.ttl)
		c.readSource(agent) // opens the connection
		c.breakHost(leader, hostIsolated)
		c.breakHost(c.hosts[2], hostIsolated)
		if began := time.Now(); c.readSource(agent) != survivor || time.Since(began) > staleReadTimeout+c.heartbeat {
			c.fail("the first stale read took %s", time.Since(began))
		}
	})
}

func TestCanceledCheckOfFollowersIsRepeated(t *testing.T) {
	t.Parallel()
	runDirected(t, defaultTTL/12, func(c *randomCluster) {
		agent := c.hosts[c.servers]
		n := agent.running()
		n.peers.Book.MarkFailed(c.readSource(agent).name)
		ctx, cancel := context.WithTimeout(c.ctx, time.Nanosecond)
		defer cancel()
		if source := n.router.ReadSource(ctx); source.Name != "" {
			c.fail("the check chose %s without a round trip", source.Name)
		}
		if n.router.ReadSource(c.ctx).Name == "" {
			c.fail("the agent has no source after a canceled check")
		}
	})
}

func TestStaleReadKeepsItsDeadlineWhileAnotherChecksFollowers(t *testing.T) {
	t.Parallel()
	runDirected(t, defaultTTL/12, func(c *randomCluster) {
		agent := c.hosts[c.servers]
		source := c.readSource(agent)
		time.Sleep(c.ttl) // the next read checks the source again
		c.breakHost(source, hostIsolated)
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { c.readSource(agent) })
		time.Sleep(time.Millisecond)
		const timeout = 50 * time.Millisecond
		ctx, cancel := context.WithTimeout(c.ctx, timeout)
		defer cancel()
		began := time.Now()
		_, err := agent.running().read(ctx, backend.Query{Kind: backend.QueryNodes, Stale: true})
		if took := time.Since(began); took != timeout || !hasCode(err, sup.CodeNoLeader) {
			c.fail("a read with a timeout of %s took %s (error %v)", timeout, took, err)
		}
	})
}

func TestAgentReadsFromTheLastServer(t *testing.T) {
	t.Parallel()
	runDirected(t, 0, func(c *randomCluster) {
		agent, last := c.hosts[c.servers], c.hosts[2]
		c.breakHost(c.hosts[0], hostPowerCut)
		c.breakHost(c.hosts[1], hostPowerCut)
		time.Sleep(3 * c.ttl)
		if began := time.Now(); c.readSource(agent) != last || time.Since(began) > c.heartbeat {
			c.fail("without a leader, a stale read took %s", time.Since(began))
		}
	})
}

func TestAgentsLeaveLeaderWhoseDiskHangsDuringJoin(t *testing.T) {
	t.Parallel()
	runDirected(t, 0, func(c *randomCluster) {
		leader, followers := c.roles()
		joiner := c.hosts[c.servers]
		c.tasks.Go(func() { _, _ = followers[0].running().AddServer(c.ctx, joiner.name) }) // only the leases are judged
		for joiner.running().server() == nil {
			time.Sleep(100 * time.Microsecond)
		}
		c.breakHost(leader, diskHangs) // the promotion is the next change
		c.expectNoLapse(c.except(leader)...)
	})
}

func TestFollowContinuesOnRemovedServer(t *testing.T) {
	t.Parallel()
	runElections(t, 12, func(c *randomCluster) {
		leader, followers := c.roles()
		removed, before := followers[1], followers[1].running()
		stored, err := leader.running().LastEvent(c.ctx)
		c.must("read the last event", err)
		removed.demoted.Store(true)
		c.breakHost(removed, hostKilled)
		time.Sleep(2 * c.ttl)
		c.must("remove the server", leader.running().RemoveServer(c.ctx, removed.name))
		c.repair(removed)
		for removed.running() == nil || removed.running() == before {
			time.Sleep(time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(c.ctx, 5*c.ttl)
		defer cancel()
		n := removed.running()
		const patience = backend.HistoryCheckTimeout / 4 // the next check of the history would also end the wait
		c.tasks.Go(func() {
			for n.server() != nil && ctx.Err() == nil {
				time.Sleep(time.Millisecond)
			}
			time.Sleep(patience)
			cancel()
		})
		if err := n.Follow(ctx, stored, func(sup.Event) error { return io.EOF }); err != io.EOF {
			c.fail("Follow returned %v, want an event within %s after the server became an agent", err, patience)
		}
	})
}

func TestTransferWhoseReplyIsLostHappensOnce(t *testing.T) {
	t.Parallel()
	runDirected(t, 0, func(c *randomCluster) {
		leader, followers := c.roles()
		agent, term := c.hosts[c.servers], leader.raft().CurrentTerm()
		c.readSource(agent) // opens the connection
		c.net.Cut(leader.addr, agent.addr)
		c.must("transfer", failureOnly(agent.running().TransferLeadership(c.ctx, "")))
		if terms := followers[0].raft().CurrentTerm() - term; terms != 1 {
			c.fail("the transfer took %d terms", terms)
		}
	})
}

func TestWipedServerFindsLeaderThroughRemovedServers(t *testing.T) {
	t.Parallel()
	runDirected(t, 0, func(c *randomCluster) {
		n, wiped := c.hosts[3].running(), c.hosts[2]
		for i, agent := range c.hosts[c.servers:] {
			c.must("add a server", failureOnly(n.AddServer(c.ctx, agent.name)))
			c.must("remove a server", n.RemoveServer(c.ctx, c.hosts[i].name))
		}
		wiped.wiped.Store(true)
		c.breakHost(wiped, hostKilled)
		time.Sleep(2 * c.ttl) // the removed servers become agents
		c.repair(wiped)
		c.must("replace the wiped server", failureOnly(n.ReplaceServer(c.ctx, wiped.name)))
	})
}
