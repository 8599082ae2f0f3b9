package node

import (
	"context"
	"testing"
	"time"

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
