package peers

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
)

const (
	// maxPings bounds one measurement. Its result is the minimum, which ignores scheduling delays and
	// retransmissions.
	maxPings = 4
	// maxStartDelay bounds the measurement that precedes the start of Raft.
	maxStartDelay = 4 * time.Second
	// slowWarningInterval is how often an unchanged slow network warning is repeated.
	slowWarningInterval = 10 * time.Minute
)

// ping returns the round-trip time to a server. It stops early at a sample that is fast enough.
func (c *Client) ping(ctx context.Context, s Server, fastEnough func(time.Duration) bool) (rtt time.Duration, ok bool) {
	for range maxPings {
		sample, err := c.Port.Ping(ctx, s.Addr, s.Name)
		if err != nil {
			return 0, false
		}
		if !ok || sample < rtt {
			rtt, ok = sample, true
		}
		if fastEnough(rtt) {
			break
		}
	}
	return rtt, ok
}

// pingServers measures the other servers concurrently and reports each result, one at a time.
func (c *Client) pingServers(ctx context.Context, fastEnough func(time.Duration) bool, report func(time.Duration)) {
	var pings sync.WaitGroup
	var mu sync.Mutex
	for _, name := range c.Book.Names() {
		if name == c.Name {
			continue
		}
		pings.Go(func() {
			if rtt, ok := c.ping(ctx, c.Server(name), fastEnough); ok {
				mu.Lock()
				defer mu.Unlock()
				report(rtt)
			}
		})
	}
	pings.Wait()
}

// WatchLatency measures the round trip to the slowest reachable server until ctx is done. It adjusts
// the port's timeouts and warns if the lease is too short.
func (c *Client) WatchLatency(ctx context.Context, log hclog.Logger) {
	var warnedAt time.Time
	var advised time.Duration
	var recent [3]time.Duration // a load spike must not cause a warning
	for i := 0; ; i++ {
		terms := c.Lease()
		ttl, slowest := time.Duration(terms.TTL), time.Duration(0)
		c.Port.SetTiming(ttl, c.Port.RoundTrip())
		c.pingServers(ctx, terms.AllowsBatching, func(rtt time.Duration) {
			slowest = max(slowest, rtt)
			c.Port.SetTiming(ttl, max(rtt, c.Port.RoundTrip())) // do not wait for silent servers
		})
		if slowest > 0 {
			c.Port.SetTiming(ttl, slowest)
		}
		recent[i%len(recent)] = slowest
		sustained := slices.Min(recent[:])
		c.sustainedRTT.Store(int64(sustained))
		need, pause := terms.RecommendedTTL(sustained), min(ttl, 3*time.Second)
		if terms.RecommendedTTL(slowest) > need {
			pause /= 3 // confirm it soon
		}
		if advice := c.SlowNetworkAdvice(); advice != "" && (need > advised || time.Since(warnedAt) > slowWarningInterval) {
			log.Warn("round trips to the servers are too slow for lease_ttl; the network or a busy host can cause that", "detail", advice)
			warnedAt, advised = time.Now(), need
		}
		if !poll.Sleep(ctx, pause+40*time.Duration(c.Stagger.Load())) { // about 50 pings a second per server
			return
		}
	}
}

// SlowNetworkAdvice explains how to fix a lease that is too short for the round-trip time. It returns
// "" if the lease is long enough.
func (c *Client) SlowNetworkAdvice() string {
	terms, rtt := c.Lease(), time.Duration(c.sustainedRTT.Load())
	if terms.Margin(rtt) >= 0 {
		return ""
	}
	problem := fmt.Sprintf("with a round trip of %s and lease_ttl %s, a leader failure can stop children on healthy nodes",
		rtt.Round(time.Millisecond), time.Duration(terms.TTL))
	need := terms.RecommendedTTL(rtt)
	if terms.TTL = int64(need); terms.Margin(rtt) < 0 {
		return problem + "; even the longest lease_ttl is too short: lower heartbeat_interval or use a faster network"
	}
	return fmt.Sprintf("%s: run `supnode cluster set lease_ttl=%s`, then restart the servers one at a time", problem, need)
}

// ElectionTimeout returns the Raft timeout for a starting server: a tenth of the lease, or more if
// even the nearest server is too far away for that. Such a cluster could otherwise never elect the
// leader that it needs to raise lease_ttl. If next is a shorter lease than the current one, the timeout
// suits both.
func (c *Client) ElectionTimeout(ctx context.Context, next time.Duration) time.Duration {
	terms := c.Lease()
	if next >= fsm.MinLeaseTTL {
		terms.TTL = min(terms.TTL, int64(next))
	}
	standard := time.Duration(terms.RaftTimeout())
	needed := func(rtt time.Duration) time.Duration { return max(standard, rtt*3/2) }
	ctx, cancel := context.WithTimeout(ctx, maxStartDelay)
	defer cancel()
	timeout := standard
	c.pingServers(ctx, func(rtt time.Duration) bool { return needed(rtt) == standard }, func(rtt time.Duration) {
		if ctx.Err() == nil {
			timeout = needed(rtt)
			cancel()
		}
	})
	return timeout
}
