//go:build integration

package clustertest

import (
	"testing"
	"time"

	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
)

// longTimeouts sets Raft timeouts of at least 6 s, so anything faster did not wait for them.
func longTimeouts(cfg *node.Config) {
	cfg.HeartbeatInterval, cfg.LeaseTTL = 5*time.Second, time.Minute
}

// When the kernel reports that the leader's process is gone, the election does not wait for a
// timeout. The same holds for its successor.
func TestFastElectionAfterLeaderExit(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 5, 0, longTimeouts)
		c.start("n1", "n2", "n3", "n4", "n5")
		c.ready()
		for range 2 {
			first := c.leader()
			// An entry that arrives after the survivors have compared their logs can cost the candidate a vote.
			await.True(t, "all know who leads, and have its entries", func() bool {
				committed := c.nodes[first].Status().CommitIndex
				for _, n := range c.nodes {
					if s := n.Status(); s.Leader != first || s.CommitIndex != committed {
						return false
					}
				}
				return true
			})
			began := time.Now()
			c.stop(first)
			c.leader()
			if took := time.Since(began); took > 5500*time.Millisecond {
				t.Errorf("the next leader was elected after %s", took)
			}
		}
	})
}
