package node

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/machine"
)

// runElections runs a scenario on three servers and an agent with the default lease.
func runElections(t *testing.T, seeds uint64, run func(*randomCluster)) {
	if !machine.Integration {
		seeds = 1
	}
	for seed := range seeds {
		if l := runVirtual(t, seed, "", withDefaultLease, run); l.violation != "" {
			t.Fatalf("%s\n%s", l.violation, l.history())
		}
	}
}

func (h *host) running() *Node { return h.process.Load().node.Load() }

// set changes the settings through h.
func (h *host) set(change fsm.Set) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, err := h.running().do(ctx, fsm.Command{Set: &change}, "")
	return err
}

// slowDown makes every disk write take the given time, and lets the servers notice.
func (c *randomCluster) slowDown(write time.Duration) {
	c.slow.Store(int64(write))
	time.Sleep(5 * defaultTTL)
}

// expectNoLapse fails if one of the hosts loses its lease, even a little later.
func (c *randomCluster) expectNoLapse(hosts ...*host) {
	time.Sleep(2 * defaultTTL)
	for _, h := range hosts {
		if h.running().agent.Status().Lapses > 0 {
			c.fail("%s lost its lease", h.name)
		}
	}
}

func TestL6TransferOnSlowDisksKeepsLeases(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	for write, transfers := range map[time.Duration]bool{220 * time.Millisecond: true, 320 * time.Millisecond: false} {
		runElections(t, 3, func(c *randomCluster) {
			old, followers := c.roles()
			c.slowDown(write)
			term := old.raft().CurrentTerm()
			for range 10 { // a busy disk may miss the deadline of the test write
				if _, err := old.running().TransferLeadership(c.ctx, followers[0].name); err == nil {
					break
				}
				time.Sleep(time.Second)
			}
			c.expectNoLapse(c.hosts...)
			if leads := followers[0].raft().State() == raft.Leader; leads != transfers || old.raft().CurrentTerm() > term+1 {
				c.fail("with writes of %s, the candidate is %s after %d terms", write, followers[0].raft().State(), old.raft().CurrentTerm()-term)
			}
		})
	}
}

// One transfer waits for a server that does not answer, while the other succeeds.
func TestCompetingTransferSaysWhoLeads(t *testing.T) {
	t.Parallel()
	runElections(t, 1, func(c *randomCluster) {
		old, followers := c.roles()
		c.isolate(followers[1])
		lost := make(chan error)
		go func() {
			// TransferLeadership would ask the next leader instead, if it noticed the change before the answer.
			_, err := old.running().server().handleTransfer(c.ctx, transferRequest{To: followers[1].name})
			lost <- err
		}()
		_, won := old.running().TransferLeadership(c.ctx, followers[0].name)
		if err := <-lost; won != nil || !strings.Contains(errorString(err), string(old.name)+" is no longer the leader") {
			c.fail("the transfers returned %v and %v", won, err)
		}
	})
}

// If the stall ends during the election, the leader's entries must not put a voter ahead of the candidate.
func TestL6StallOnSlowDisksCostsAtMostOneTerm(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	runElections(t, 1, func(c *randomCluster) {
		c.slowDown(220 * time.Millisecond)
		for stall := 500 * time.Millisecond; stall < 1800*time.Millisecond; stall += 150 * time.Millisecond {
			leader := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h.running().isLeader() })]
			term := leader.raft().CurrentTerm()
			leader.stall.Store(int64(stall))
			c.expectNoLapse(c.hosts...)
			if terms := leader.raft().CurrentTerm() - term; terms > 1 {
				c.fail("a stall of %s cost %d terms", stall, terms)
				return
			}
		}
	})
}

func TestSlowDiskIsNamedAndKeepsLeaseFromBeingLowered(t *testing.T) {
	t.Parallel()
	runElections(t, 1, func(c *randomCluster) {
		leader, _ := c.roles()
		c.slowDown(200 * time.Millisecond)
		for _, s := range leader.running().Status().Peers {
			if !strings.Contains(s.Why, "its disk is slow") {
				c.fail("the status of %s is %q", s.Name, s.Why)
			}
		}
		err := leader.set(fsm.Set{LeaseTTL: int64(1900 * time.Millisecond), HeartbeatInterval: int64(50 * time.Millisecond)})
		if err == nil || !strings.Contains(err.Error(), "a write to the disk of n") {
			c.fail("lowering the lease returned %v", err)
		}
		if err := leader.set(fsm.Set{LeaseTTL: int64(10 * time.Second)}); err != nil {
			c.fail("raising the lease returned %v", err)
		}
	})
}

func TestLeaderBehindMTUBlackHoleIsReplaced(t *testing.T) {
	t.Parallel()
	runElections(t, 3, func(c *randomCluster) {
		old, followers := c.roles()
		c.slow.Store(int64(pick(c, 0, 30*time.Millisecond, 100*time.Millisecond))) // the followers' logs often differ
		c.net.SetMTU(old.addr, 1400)
		time.Sleep(30 * time.Second)
		if err := followers[0].set(fsm.Set{EventHistory: 1 << 20}); err != nil || old.raft().State() == raft.Leader {
			c.fail("%s is %s, and a change returned %v", old.name, old.raft().State(), err)
		}
		c.expectNoLapse(followers...)
	})
}

// No other server would do better, and an election could end all leases.
func TestLeaderStaysIfAllLinksDropLargePackets(t *testing.T) {
	t.Parallel()
	machine.SkipUnlessIntegration(t)
	runElections(t, 1, func(c *randomCluster) {
		old, _ := c.roles()
		term := old.raft().CurrentTerm()
		for _, h := range c.hosts {
			c.net.SetMTU(h.addr, 4000)
		}
		time.Sleep(time.Minute)
		if c.expectNoLapse(c.hosts...); old.raft().CurrentTerm() != term {
			c.fail("an election was held")
		}
	})
}

// A follower that lacks committed entries cannot win. Its election would only restart the transfer that it
// needs, so a snapshot that takes longer than the limit on an idle log would never arrive.
func TestL6LeaderStaysWhileNeededFollowerLacksCommittedEntries(t *testing.T) {
	t.Parallel()
	runElections(t, 1, func(c *randomCluster) {
		leader, followers := c.roles()
		term := leader.raft().CurrentTerm()
		c.net.SetMTU(followers[0].addr, 20_000) // holds back the following entry, but no test of the link
		value := make([]byte, 40_000)
		rand.Read(value) // entries are compressed
		if _, err := leader.running().PutSecret(c.ctx, "large", value); err != nil {
			c.fail("the large change returned %v", err)
		}
		c.isolate(followers[1])
		time.Sleep(time.Minute)
		if now := leader.raft().CurrentTerm(); now != term {
			c.fail("%d elections were held", now-term)
		}
		if followers[0].raft().LastIndex() >= leader.raft().CommitIndex() {
			c.fail("the follower was not held back")
		}
	})
}
