package node

import (
	"context"
	"slices"
	"testing"
)

// R1: a leader that is cut off still believes in its leadership, but the others may have replaced it.
func TestIsolatedLeaderAnswersNoRead(t *testing.T) {
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		nodeOf := func(h *host) *Node { return h.process.Load().node.Load() }
		old := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return nodeOf(h).isLeader() })]
		read := func() error {
			ctx, cancel := context.WithTimeout(c.ctx, defaultTTL)
			defer cancel()
			_, err := nodeOf(old).Read(ctx, Query{Kind: QueryNodes})
			return err
		}
		if err := read(); err != nil {
			c.fail("the connected leader failed to read: %v", err)
		}
		c.isolate(old)
		if read() == nil {
			c.fail("the isolated leader answered a read")
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}
