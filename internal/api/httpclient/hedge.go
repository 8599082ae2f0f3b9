package httpclient

import (
	"context"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

// hedgeDelay is how long a read, and then a health check, may go unanswered before the read is also
// sent to the other addresses.
const hedgeDelay = 500 * time.Millisecond

// hedge performs a read without waiting for a frozen node to be declared dead. The first attempt
// continues until another node has answered successfully, so a slow link costs only a duplicate
// read, and a node that is slow but passes its health check costs nothing.
func (c *Client) hedge(ctx context.Context, r Request) (Answer, error) {
	first := int(c.preferred.Load())
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	silent, heard := context.WithCancel(ctx)
	var hedging sync.WaitGroup
	var hedged *Answer
	var winner int
	hedging.Go(func() {
		if !poll.Sleep(silent, c.hedgeDelay) || c.healthy(silent, c.addrs[first], c.hedgeDelay) {
			return
		}
		others := c.withAddrs(slices.Concat(c.addrs[first+1:], c.addrs[:first]))
		if ans, err := others.Do(silent, r); err == nil {
			hedged, winner = &ans, (first+1+int(others.preferred.Load()))%len(c.addrs)
			abandon()
		}
	})
	// A response that has begun must not compete with a copy of itself for a slow link.
	ans, err := c.doInTurn(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: heard}), r)
	heard()
	hedging.Wait()
	if hedged == nil {
		return ans, err
	}
	c.preferred.Store(int32(winner))
	return *hedged, nil
}
