package replica

import (
	"testing"
	"time"
)

// A write takes two syncs. The ratio to the timeout is that of 100 ms syncs to the default lease.
func TestElectionOnSlowDisksFinishesAndRestoresTimeout(t *testing.T) {
	t.Parallel()
	withLeader(t, profile{writeGap: time.Hour}, func(t *testing.T, c *randomCluster, _ *process) {
		for _, write := range []time.Duration{randomElectionTimeout * 2 / 3, 4 * randomElectionTimeout} {
			for _, s := range c.servers {
				s.slow.Store(int64(write))
				c.crash(s)
				c.start(s, nil)
			}
			for began := time.Now(); c.leader() == nil; time.Sleep(10 * ms) {
				if time.Since(began) > 30*write {
					t.Fatalf("no leader after 30 writes of %s", write)
				}
			}
			c.awaitProgress()
			for _, s := range c.servers {
				if conf := c.process(s.id).Raft.ReloadableConfig(); conf.HeartbeatTimeout != randomElectionTimeout {
					t.Errorf("%s would notice a failed leader only after %s", s.id, conf.HeartbeatTimeout)
				}
			}
		}
	})
}

func TestIsolatedServerDoesNotBackOff(t *testing.T) {
	t.Parallel()
	withLeader(t, profile{writeGap: time.Hour}, func(t *testing.T, c *randomCluster, _ *process) {
		c.cutLinks(func(_, _ *randomServer) bool { return true })
		time.Sleep(time.Minute)
		for _, s := range c.servers {
			if conf := c.process(s.id).Raft.ReloadableConfig(); conf.ElectionTimeout != randomElectionTimeout {
				t.Errorf("%s has an election timeout of %s", s.id, conf.ElectionTimeout)
			}
		}
		c.cutLinks(func(_, _ *randomServer) bool { return false })
	})
}
