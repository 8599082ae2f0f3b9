package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// withLeader runs test on three servers in virtual time, with the given faults.
func withLeader(t *testing.T, p profile, test func(t *testing.T, c *randomCluster, leader *process)) {
	p.size = 3
	synctest.Test(t, func(t *testing.T) {
		c := newRandomCluster(t.TempDir(), 1, p, "")
		defer c.stop()
		if c.awaitProgress(); c.hasFailed() {
			t.Fatal(c.report())
		}
		test(t, c, c.leader())
		c.calm.Store(true)
		if c.awaitProgress(); c.hasFailed() {
			t.Error(c.report())
		}
	})
}

func TestStalledDisksCauseNoElection(t *testing.T) {
	t.Parallel()
	stalls := profile{slowWrites: 0.5, maxWrite: 20 * randomElectionTimeout, writeGap: time.Second}
	withLeader(t, stalls, func(t *testing.T, c *randomCluster, leader *process) {
		term := leader.Raft.CurrentTerm()
		c.calm.Store(false)
		for range 1000 {
			time.Sleep(randomElectionTimeout / 5)
			if !leader.Leads() || leader.Raft.CurrentTerm() != term {
				t.Fatalf("the leader of term %d is %s in term %d", term, leader.Raft.State(), leader.Raft.CurrentTerm())
			}
		}
	})
}

// A server of an earlier release can have saved a higher term than it uses for replication.
func TestL8LeaderStepsDownForHigherSavedTerm(t *testing.T) {
	t.Parallel()
	withLeader(t, profile{writeGap: time.Hour}, func(t *testing.T, c *randomCluster, leader *process) {
		voter, higher := followerOf(c, leader), leader.Raft.CurrentTerm()+1
		must(t, voter.Store.Terms(nil).SetUint64([]byte("CurrentTerm"), higher))
		if term, err := leader.Term(nil, voter.id); term != higher || err != nil {
			t.Fatalf("the voter reported term %d, %v", term, err)
		}
		if !leader.Superseded() || leader.Leads() { // no time has passed, so Raft has not saved the term
			t.Error("the server leads until its disk answers")
		}
		time.Sleep(randomElectionTimeout / 5)
		if state, term := leader.Raft.State(), leader.Raft.CurrentTerm(); state != raft.Follower || term != higher || leader.Superseded() {
			t.Errorf("the server is %s in term %d, want a follower in term %d", state, term, higher)
		}
	})
}

// After a failed election, the heartbeats of a leader that has resigned would prevent the next one.
func TestSupersededLeaderWithHungDiskAllowsElection(t *testing.T) {
	t.Parallel()
	withLeader(t, profile{writeGap: time.Hour}, func(t *testing.T, c *randomCluster, leader *process) {
		candidate, hung := followerOf(c, leader), c.server(leader.id)
		hung.hangs.Store(true)
		c.tasks.Go(func() { c.write(leader.ctx, leader) })
		c.cutLinks(func(from, _ *randomServer) bool { return from.id == candidate.id })
		must(t, candidate.TimeoutNow(t.Context(), candidate.id))
		time.Sleep(2 * IOTimeout) // its requests are lost
		c.cutLinks(func(_, _ *randomServer) bool { return false })
		if _, err := leader.Term(nil, candidate.id); err != nil || leader.Leads() {
			t.Fatalf("the leader did not resign: %v", err)
		}
		time.Sleep(20 * randomElectionTimeout)
		if c.leader() == leader {
			t.Error("no other server was elected")
		}
		hung.hangs.Store(false)
		time.Sleep(time.Minute)
	})
}

func followerOf(c *randomCluster, leader *process) *process {
	if leader.id == "n1" {
		return c.process("n2")
	}
	return c.process("n1")
}
