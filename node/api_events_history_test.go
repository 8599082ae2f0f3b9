package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// Separate checks would exceed the leader's limit on calls in progress, which also refuses the calls of others.
func TestManySubscriptionsShareTheCheckOfTheirHistory(t *testing.T) {
	const subscriptions, foreignEvent = 1000, 1_000_000
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		ctx, cancel := context.WithTimeout(c.ctx, 5*time.Second)
		defer cancel()
		for _, h := range c.hosts {
			n, results := h.running(), make(chan error, subscriptions)
			for range subscriptions {
				go func() { results <- n.Follow(ctx, foreignEvent, func(sup.Event) error { return nil }) }()
			}
			for range subscriptions {
				if err := <-results; !hasCode(err, sup.CodeEventsCompacted) {
					c.fail("Follow(%d) on %s returned %v, want events_compacted", foreignEvent, h.name, err)
				}
			}
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}

// The second subscription joins a check that is about to time out. No event follows that would cause another check.
func TestSubscriptionChecksItsHistoryAgainOnceItReachesTheLeader(t *testing.T) {
	const foreignEvent = 1_000_000
	l := runVirtual(t, 1, "", withDefaultLease, func(c *randomCluster) {
		leader := c.leader()
		follower := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != leader && h.running().server() != nil })]
		ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
		defer cancel()
		n, results := follower.running(), make(chan error, 2)
		follow := func() { results <- n.Follow(ctx, foreignEvent, func(sup.Event) error { return nil }) }

		c.isolate(follower)
		go follow()
		time.Sleep(backend.HistoryCheckTimeout - 100*time.Millisecond)
		go follow()
		time.Sleep(150 * time.Millisecond)
		c.net.Heal()

		for range cap(results) {
			if err := <-results; !hasCode(err, sup.CodeEventsCompacted) {
				c.fail("Follow(%d) on a follower that was briefly cut off returned %v, want events_compacted", foreignEvent, err)
			}
		}
	})
	if l.violation != "" {
		t.Errorf("%s\n%s", l.violation, l.history())
	}
}
