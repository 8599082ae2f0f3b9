package courier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/ref"
)

// maxRoutes limits the route cache.
const maxRoutes = 64 << 10

// route is the cached location of a child.
type route struct {
	place    ref.Place     // of the child's refs
	version  atomic.Uint64 // Directory.Version at the last check
	at       Place
	peerConn *peerConn
	window   *window // guarded by peerConn.mu
}

// known returns the route to a child known to run on another node, or nil.
func (c *Courier) known(to *actor.Ref) *route {
	place, _ := to.Aim()
	version := c.dir.Version()
	r := c.latest.Load() // consecutive messages often have the same recipient
	if r == nil || r.place != place {
		c.mu.Lock()
		r = c.routes[place]
		c.mu.Unlock()
		c.latest.Store(r)
	}
	if r != nil && version != 0 && r.version.Load() == version {
		return r
	}
	at, ok := c.dir.Known(to.Key())
	if !ok || at.Node == c.node {
		return nil
	}
	return c.route(*to, at, version)
}

// route caches and returns a route. With version 0 it is revalidated on the next use.
func (c *Courier) route(to actor.Ref, at Place, version uint64) *route {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.routes[to.Place()]
	if r == nil || r.at != at {
		t := target{at.Node, at.Addr}
		l := c.peers[t]
		if l == nil {
			l = newPeerConn(c, t)
			c.peers[t] = l
		}
		if len(c.routes) >= maxRoutes {
			clear(c.routes)
		}
		r = &route{place: to.Place(), at: at, peerConn: l}
		c.routes[to.Place()] = r
		c.latest.Store(r)
	}
	r.version.Store(version)
	return r
}

// current is like known, but ignores a route that is older than the caller's knowledge: not has
// exited, and a pinned incarnation has started.
func (c *Courier) current(to *actor.Ref, not actor.Incarnation) *route {
	_, pinned := to.Aim()
	if r := c.known(to); r != nil && r.at.Incarnation > not && r.at.Incarnation >= pinned {
		return r
	}
	return nil
}

// blockedInTransition reports whether the callee is in the chain while it starts or stops. Waiting
// for it to run would deadlock.
func (c *Courier) blockedInTransition(ctx context.Context, m *message) bool {
	i := slices.IndexFunc(m.chain, func(h actorhost.Hop) bool { return h.Key == m.to.Key() })
	if i < 0 {
		return false
	}
	at, _ := c.dir.Ask(ctx, m.to.Key())
	return at.Transitional && at.Node != c.node && at.Incarnation == m.chain[i].Incarnation
}

// find waits for an incarnation newer than not. Pinned refs do not wait.
func (c *Courier) find(ctx context.Context, to actor.Ref, not actor.Incarnation) (*route, error) {
	if to.Incarnation() != 0 {
		return c.ask(ctx, to, not)
	}
	woken, release, err := c.system.Woken(to)
	if errors.Is(err, actor.ErrClosed) {
		return nil, c.dir.ClosedErr()
	}
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.finding, cancel)()
	for {
		at, found, err := c.dir.Find(ctx, to.Key(), not, woken)
		switch {
		case c.refusing.Load():
			return nil, c.dir.ClosedErr()
		case err != nil:
			return nil, err
		case !found:
			return nil, actor.ErrHere
		case at.Node != c.node:
			return c.route(to, at, 0), nil
		}
		not = max(not, at.Incarnation) // the local incarnation has exited
	}
}

// ask looks up an incarnation newer than not. It waits only for an on-demand child.
func (c *Courier) ask(ctx context.Context, to actor.Ref, not actor.Incarnation) (*route, error) {
	lookup, cancel := c.withDefaultTimeout(ctx, c.askTimeout())
	defer cancel()
	at, err := c.dir.Ask(lookup, to.Key())
	pinned := to.Incarnation()
	switch here, runsHere := to.Place().Here(); {
	case runsHere && (pinned == 0 || pinned == here):
		return nil, actor.ErrHere
	case at.OnDemand && pinned == 0 && (err != nil || at.Incarnation <= not || at.Node == c.node):
		ctx, cancel := c.withDefaultTimeout(ctx, actor.DefaultCallTimeout)
		defer cancel()
		return c.find(ctx, to, not)
	case (err == nil || at.Transitional) && at.Incarnation > not && at.Node != c.node:
		return c.route(to, at, 0), nil
	case err == nil:
		err = actor.ErrGone // the directory has not seen the exit yet
	}
	if pinned != 0 && errors.Is(err, actor.ErrGone) {
		return nil, actor.ErrStale
	}
	return nil, err
}

func (c *Courier) withDefaultTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if _, bounded := ctx.Deadline(); bounded {
		return ctx, func() {}
	}
	return c.pauses.WithTimeout(ctx, d)
}

// timeoutError returns ctx's error, with why attached to a timeout.
func timeoutError(ctx context.Context, why error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", actor.ErrTimeout, why)
	}
	return ctx.Err()
}
