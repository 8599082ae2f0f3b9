package replica

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// The round trip is a third of the election timeout, as with the lease that L7 recommends. Raft alone has
// about 30 split votes in 100 failovers. About 0.3 remain, when a pre-vote arrives while the term is being saved.
func TestVotesRarelySplitOnSlowLinks(t *testing.T) {
	t.Parallel()
	const failovers, maxSplits = 100, 8
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " servers"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				slowLinks := profile{size: size, writeGap: time.Hour, latency: randomElectionTimeout / 6}
				c := newRandomCluster(t.TempDir(), 1, slowLinks, "")
				defer c.stop()
				var terms uint64
				for range failovers {
					terms += termsOfFailover(t, c)
				}
				if splits := terms - failovers; splits > maxSplits {
					t.Errorf("%d split votes in %d failovers, want at most %d", splits, failovers, maxSplits)
				}
			})
		})
	}
}

// termsOfFailover isolates the leader until it has a successor, and returns how many terms that took.
func termsOfFailover(t *testing.T, c *randomCluster) uint64 {
	if c.awaitProgress(); c.hasFailed() {
		t.Fatal(c.report())
	}
	old := c.leader()
	term := old.Raft.CurrentTerm()
	c.cutLinks(func(from, to *randomServer) bool { return from.id == old.id || to.id == old.id })
	defer c.cutLinks(func(_, _ *randomServer) bool { return false })
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * ms) {
		if next := c.leader(); next != nil && next != old {
			return next.Raft.CurrentTerm() - term
		}
	}
	t.Fatal("no new leader after a minute")
	return 0
}

func TestRivalDelaysGrantOnlyWhileItsVoteIsDue(t *testing.T) {
	const term, timeout = 3, 800 * ms
	sent := time.Now()
	for _, c := range []struct {
		name            string
		rival           *rival
		roundTrip, want time.Duration
	}{
		{"no rival", nil, 100 * ms, 0},
		{"crossed pre-votes", &rival{term, sent.Add(50 * ms)}, 100 * ms, 150 * ms},
		{"rival of another term", &rival{term - 1, sent.Add(50 * ms)}, 100 * ms, 0},
		{"rival of an earlier round", &rival{term, sent.Add(-timeout)}, 100 * ms, 0},
		{"grant near the timeout", &rival{term, sent.Add(300 * ms)}, 600 * ms, 100 * ms},
		{"grant after the timeout", &rival{term, sent.Add(300 * ms)}, 900 * ms, 0},
	} {
		if got := c.rival.delay(term, sent, sent.Add(c.roundTrip), timeout); got != c.want {
			t.Errorf("%s: the delay is %s, want %s", c.name, got, c.want)
		}
	}
}

func TestShutdownEndsTheWaitForARival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const term, timeout, roundTrip, untilShutdown = 3, 800 * ms, 100 * ms, 10 * ms
		r := &Replica{Timeout: timeout, quiet: newQuietTransport(nil, timeout, nil, nil)}
		follower := &followerTransport{r: r}
		granted := time.Now()
		follower.rival.Store(&rival{term, granted})
		time.AfterFunc(untilShutdown, r.quiet.stop)
		follower.yieldToRival(term, granted.Add(-roundTrip))
		if waited := time.Since(granted); waited != untilShutdown {
			t.Errorf("the grant was held for %s, want %s", waited, untilShutdown)
		}
	})
}
