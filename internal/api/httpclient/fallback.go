package httpclient

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/supervisor"
)

// leaderWait is how long a read that may be stale waits for the leader's answer.
const leaderWait = 2 * time.Second

// outageMemory is how long later reads then skip that wait.
const outageMemory = 10 * time.Second

type outageKey struct{}

// WithOutageReads lets the reads of a context return stale data once a leader has failed to answer one.
func WithOutageReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, outageKey{}, new(atomic.Pointer[time.Time]))
}

// WithoutOutageReads undoes WithOutageReads, for an operation that needs no leader and has no stale form.
func WithoutOutageReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, outageKey{}, nil)
}

func (c *Client) readDespiteOutage(ctx context.Context, r Request, outage *atomic.Pointer[time.Time]) (Answer, error) {
	if noticed := outage.Load(); noticed == nil || time.Since(*noticed) > outageMemory {
		brief, cancel := context.WithTimeout(ctx, max(leaderWait, c.Timeout))
		defer cancel()
		ans, err := c.doOnce(brief, r)
		leaderless := isNoLeader(err) || err != nil && brief.Err() != nil
		if !leaderless {
			return ans, err
		}
		outage.Store(new(time.Now()))
	}
	stale := r
	stale.Query = url.Values{"consistency": {"stale"}}
	maps.Copy(stale.Query, r.Query)
	ans, err := c.doOnce(ctx, stale)
	if err != nil && Passing(err) && !isNoLeader(err) { // the leader may only have been slow
		return c.doOnce(ctx, r)
	}
	return ans, err
}

func isNoLeader(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Code == string(supervisor.CodeNoLeader)
}
