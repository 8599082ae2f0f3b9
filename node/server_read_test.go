package node

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestListsWaitForAProcessorButLookupsDoNot(t *testing.T) {
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		n := c.leader().running()
		read := func(q Query) error {
			ctx, cancel := context.WithTimeout(c.ctx, time.Second)
			defer cancel()
			_, err := n.Read(ctx, q)
			return err
		}
		computing := n.server().computing
		for range cap(computing) {
			computing <- struct{}{}
		}
		for _, stale := range []bool{false, true} {
			if read(Query{Kind: QueryNodes, Stale: stale}) == nil {
				c.fail("a list (stale: %t) was computed while other lists had every processor", stale)
			}
			if err := read(Query{Kind: QueryNode, Node: n.Name(), Stale: stale}); err != nil {
				c.fail("a lookup (stale: %t) waited for the lists: %v", stale, err)
			}
		}
		if err := read(Query{Kind: QueryEvents, Stale: true}); err != nil {
			c.fail("a subscriber's read of events waited for the lists: %v", err)
		}
		time.AfterFunc(time.Second/2, func() { <-computing })
		if err := read(Query{Kind: QueryNodes}); err != nil {
			c.fail("a list failed instead of waiting for its turn: %v", err)
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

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
