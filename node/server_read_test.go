package node

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
)

func TestListsWaitForAProcessorButLookupsDoNot(t *testing.T) {
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		n := c.leader().running()
		read := func(q backend.Query) error {
			ctx, cancel := context.WithTimeout(c.ctx, time.Second)
			defer cancel()
			_, err := n.read(ctx, q)
			return err
		}
		computing := n.server().computing
		for range cap(computing) {
			computing <- struct{}{}
		}
		for _, stale := range []bool{false, true} {
			if read(backend.Query{Kind: backend.QueryNodes, Stale: stale}) == nil {
				c.fail("a list (stale: %t) was computed while other lists had every processor", stale)
			}
			if err := read(backend.Query{Kind: backend.QueryNode, Node: n.Name(), Stale: stale}); err != nil {
				c.fail("a lookup (stale: %t) waited for the lists: %v", stale, err)
			}
		}
		for _, q := range []backend.Query{
			{Kind: backend.QueryEvents, Stale: true},
			{Kind: backend.QueryEvents, Limit: 1},
			{Kind: backend.QueryNames, Name: "absent"},
			{Kind: backend.QueryCount, Supervisor: "absent"},
			{Kind: backend.QueryChildren, Supervisor: "absent", ReplicaOf: "web"},
		} {
			began := time.Now()
			if err := read(q); time.Since(began) >= time.Second {
				c.fail("the lookup %+v waited for the lists: %v", q, err)
			}
		}
		time.AfterFunc(time.Second/2, func() { <-computing })
		if err := read(backend.Query{Kind: backend.QueryNodes}); err != nil {
			c.fail("a list failed instead of waiting for its turn: %v", err)
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

func TestFollowerDropsAnAbandonedList(t *testing.T) {
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		leader := c.leader()
		isFollower := func(h *host) bool { return h != leader && h.running().server() != nil }
		n := c.hosts[slices.IndexFunc(c.hosts, isFollower)].running()
		computing := n.server().computing
		for range cap(computing) {
			computing <- struct{}{}
		}
		ctx, cancel := context.WithTimeout(c.ctx, time.Second)
		defer cancel()
		if _, err := n.read(ctx, backend.Query{Kind: backend.QuerySupervisors, Stale: true}); !errors.Is(err, context.DeadlineExceeded) {
			c.fail("a list whose client gave up while other lists had every processor returned %v, want the client's timeout", err)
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
			_, err := nodeOf(old).read(ctx, backend.Query{Kind: backend.QueryNodes})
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
