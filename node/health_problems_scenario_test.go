package node

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// awaitProblem waits until asked lists a problem of the node faulty or, if want is false, does not list it.
func (c *randomCluster) awaitProblem(asked, faulty *host, kind *health.Kind, want bool) {
	c.await(func() string {
		all, err := asked.running().Problems(c.ctx)
		listed := slices.ContainsFunc(all, func(p NodeProblem) bool { return p.Node == faulty.name && p.Kind == kind.Name })
		if err != nil || listed != want {
			return fmt.Sprintf("%s of %s is listed: %t, want %t; got %+v, %v", kind.Name, faulty.name, listed, want, all, err)
		}
		return ""
	})
}

// hideLog moves a server's Raft log away until restore is called.
func (c *randomCluster) hideLog(h *host) (restore func()) {
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			c.fail("%v", err)
		}
	}
	log := store.Path(h.running().id.RaftDir())
	move(log, log+".moved")
	return func() { move(log+".moved", log) }
}

func TestStalledDiskIsAProblem(t *testing.T) {
	runScenario(t, func(c *randomCluster, _, follower, agent *host) {
		began := time.Now()
		follower.stall.Store(int64(2 * stalledAfter))
		c.await(c.deployRoute)
		c.awaitProblem(agent, follower, health.DiskStalled, true)
		if took := time.Since(began); took < stalledAfter {
			c.fail("a write is a problem after only %s", took)
		}
		c.awaitProblem(agent, follower, health.DiskStalled, false)
	})
}

func TestMissingRaftLogIsAProblem(t *testing.T) {
	runScenario(t, func(c *randomCluster, _, follower, agent *host) {
		restore := c.hideLog(follower)
		c.awaitProblem(agent, follower, health.RaftLogMissing, true)
		restore()
		c.awaitProblem(agent, follower, health.RaftLogMissing, false)
	})
}

func TestDisagreeingClocksAreAProblem(t *testing.T) {
	runScenario(t, func(c *randomCluster, _, follower, agent *host) {
		sampler := follower.running().server().time // only the leader's is in use
		var wall atomic.Int64
		sampler.Read = func(context.Context, sup.NodeName) int64 { return wall.Add(int64(time.Hour)) }
		ctx, stop := context.WithCancel(c.ctx)
		defer stop()
		go sampler.Run(ctx, func(leader.TimeAgreed) {})
		c.awaitProblem(agent, follower, health.Clocks, true)
		stop()
		c.awaitProblem(agent, follower, health.Clocks, false)
	})
}

func TestWrongClockIsAProblemOfItsServer(t *testing.T) {
	runScenario(t, func(c *randomCluster, lead, follower, agent *host) {
		var ahead atomic.Int64
		ahead.Store(int64(time.Hour))
		read := func(_ context.Context, voter sup.NodeName) int64 {
			if voter == follower.name {
				return time.Now().UnixNano() + ahead.Load()
			}
			return time.Now().UnixNano()
		}
		for _, h := range c.hosts[:c.servers] {
			if h != lead { // its sampler is running
				h.running().server().time.Read = read
			}
		}
		c.isolate(lead)
		time.Sleep(time.Minute)
		c.awaitProblem(agent, follower, health.ClockSkew, true)
		c.awaitProblem(agent, lead, health.ClockSkew, false)
		ahead.Store(0)
		c.awaitProblem(agent, follower, health.ClockSkew, false)
	})
}
