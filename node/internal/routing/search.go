package routing

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// headStart is how long only the presumed leader is dialed. It saves handshakes on fast networks.
	headStart = 25 * time.Millisecond
	// searchTick is how often a search starts the attempts that are due.
	searchTick = 10 * time.Millisecond
	// rejectionBackoff is the minimum wait after the servers reject this node, so that many nodes
	// with expired certificates cannot overload them with handshakes.
	rejectionBackoff = 500 * time.Millisecond
)

// route is one way to a possible leader: an address or a relay.
type route struct {
	to   sup.NodeName
	addr string
	via  sup.NodeName
}

type attempt struct {
	route
	began time.Time
	conn  *rpc.SyncConn
	err   error
}

// redialInterval is how long an attempt may be pending before another one starts on the same route.
// The first continues, so a slow network connects while a lost SYN costs less than TCP's one second.
func (r *Router) redialInterval() time.Duration {
	return min(time.Duration(r.peers.Lease().TTL/12), time.Second) + 3*r.peers.Port.RoundTrip() + r.stagger(1)
}

// search dials all servers until one accepts a sync stream, which only a leader does. It begins with the
// successor that a follower has named, or else with the last known leader. If a server names a leader that
// does not answer directly, it also dials through that server. It calls stalled whenever attempts fail or
// stall, and returns no stream if ctx is done. A held stream that opens ends the search too.
func (r *Router) search(ctx context.Context, successor sup.NodeName, stalled func()) candidate {
	hint, alone := r.firstChoice(successor)
	ctx, cancel := context.WithCancel(ctx)
	var dials sync.WaitGroup
	defer dials.Wait()
	defer cancel()
	opened := time.Now()
	results := make(chan attempt)
	began := time.Now()
	plan := newDialPlan(r.LeaderName(), r.stagger)
	plan.eager = r.node.Replica() != nil
	tick := time.NewTicker(plan.tick() + r.stagger(0.1))
	defer tick.Stop()
	for {
		now, interval := time.Now(), r.redialInterval()
		for _, rt := range plan.routes(r.directRoutes()) {
			firstOfHint := rt.to == hint && plan.next[rt].IsZero()
			waitsForHint := hint != "" && !firstOfHint && now.Sub(began) < alone
			if waitsForHint || now.Before(plan.next[rt]) {
				continue
			}
			plan.next[rt] = now.Add(interval + r.backoff(now.Sub(opened)))
			delete(plan.offered, rt)
			dials.Go(func() { r.dial(ctx, attempt{route: rt, began: now}, interval, results) })
		}
		select {
		case <-ctx.Done():
			return candidate{}
		case c := <-r.held.opened:
			return c
		case <-tick.C:
			tick.Reset(plan.tick() + r.stagger(0.1))
			if now.Sub(began) > interval {
				stalled()
			}
		case a := <-results:
			if a.err == nil {
				return candidate{SyncConn: a.conn}
			}
			if a.to == hint {
				began = time.Time{} // ends the head start
			}
			plan.failed(a, r.peers.Name, interval)
			pause := r.backoff(now.Sub(opened))
			// A server that held the attempt is waiting for an election, which may end at any moment. Those
			// attempts stay as spread out as they began.
			if time.Since(a.began) < interval/2 {
				jitter := r.jitter()
				if redirect, ok := errors.AsType[*rpc.NotLeader](a.err); ok && plan.failing[redirect.Leader] {
					jitter = min(jitter, time.Since(opened)) // the election is about to begin
				}
				pause += jitter
			}
			plan.next[a.route] = plan.next[a.route].Add(pause)
		}
	}
}

// backoff returns an extra pause for an agent that has been searching for longer than a lease. Haste
// no longer saves its children, and many such agents could keep the servers from recovering.
func (r *Router) backoff(searching time.Duration) time.Duration {
	terms := r.peers.Lease()
	if searching < time.Duration(terms.TTL) || r.node.Replica() != nil {
		return 0
	}
	return rand.N(1 + time.Duration(terms.H+8*r.peers.Stagger.Load()))
}

// dialPlan paces the attempts of one search.
type dialPlan struct {
	began    time.Time
	stagger  func(factor float64) time.Duration
	next     map[route]time.Time   // earliest time of the next attempt
	offered  map[route]bool        // relayed routes offered since their last attempt
	failing  map[sup.NodeName]bool // the previous leader, and servers whose dial returned an error
	accepted bool                  // some server accepts this node's credentials
	eager    bool                  // see tick
}

func newDialPlan(previous sup.NodeName, stagger func(float64) time.Duration) *dialPlan {
	return &dialPlan{
		began: time.Now(), stagger: stagger,
		next: map[route]time.Time{}, offered: map[route]bool{}, failing: map[sup.NodeName]bool{previous: true},
	}
}

// tick returns the time until the search next starts attempts. A fast election takes only milliseconds, so
// the servers, which are few, begin at a faster rate.
func (p *dialPlan) tick() time.Duration {
	if p.eager {
		return min(time.Millisecond+time.Since(p.began)/10, searchTick)
	}
	return searchTick
}

func (p *dialPlan) routes(direct []route) []route {
	for rt := range p.offered {
		direct = append(direct, rt)
	}
	return direct
}

func (p *dialPlan) failed(a attempt, self sup.NodeName, interval time.Duration) {
	now := time.Now()
	var redirect *rpc.NotLeader
	var socket *net.OpError
	switch {
	case a.via != "":
		return
	case errors.As(a.err, &socket) && socket.Op == "dial":
		p.failing[a.to] = true
	case errors.As(a.err, &redirect):
		p.accepted = true
		if redirect.Relays && a.to != self && redirect.Leader != self {
			relayed := route{to: redirect.Leader, via: a.to}
			if p.offered[relayed] = true; p.next[relayed].IsZero() {
				p.next[relayed] = now.Add(p.relayDelay(redirect.Leader, interval))
			}
		}
	case rpc.TurnedAway(a.err) && !p.accepted:
		p.next[a.route] = now.Add(rejectionBackoff + rand.N(rejectionBackoff))
		return
	}
	if now.Sub(a.began) < interval { // otherwise a newer attempt has started
		backoff := min(now.Sub(p.began), interval) / 4
		p.next[a.route] = now.Add(max(backoff, p.tick()+rand.N(3*p.tick())))
	}
}

// dial makes one attempt and records what it reveals about the servers.
func (r *Router) dial(ctx context.Context, a attempt, wait time.Duration, results chan<- attempt) {
	a.conn, a.err = r.peers.Port.DialSyncWith(ctx, a.addr, a.to, rpc.SyncOptions{Via: a.via, Wait: wait})
	var redirect *rpc.NotLeader
	if errors.As(a.err, &redirect) && redirect.Addr != "" {
		r.peers.Book.AddHint(redirect.Leader, redirect.Addr)
	}
	if (a.err == nil || redirect != nil) && a.via == "" && a.to != r.peers.Name {
		r.peers.Book.MarkReachable(a.to, a.addr)
	}
	if errors.Is(a.err, syscall.ECONNREFUSED) && a.to == r.LeaderName() {
		r.node.Suspect(a.to)
	}
	select {
	case results <- a:
	case <-ctx.Done():
		if a.conn != nil {
			a.conn.Close() // another attempt was faster
		}
	}
}

// directRoutes returns every address at which the leader might be found.
func (r *Router) directRoutes() (all []route) {
	for _, s := range r.peers.Book.All() {
		addrs := r.peers.Book.Addrs(s.Name)
		if s.Name == r.peers.Name {
			addrs = []string{""} // the port needs no address for its own node, so one attempt is enough
		}
		for _, addr := range addrs {
			all = append(all, route{to: s.Name, addr: addr})
		}
	}
	return all
}
