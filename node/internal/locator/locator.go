// Package locator finds the node that runs an actor.
package locator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/courier"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/notify"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/replica"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxCached and cacheTTL bound an agent's cache.
	maxCached = 16 << 10
	cacheTTL  = time.Second
	// deadlineMargin ends the leader search early, so that the caller sees no_leader, not a timeout.
	deadlineMargin = 5 * time.Millisecond
	minPoll        = 10 * time.Millisecond
	// maxPoll is the longest pause between an agent's queries about a child.
	maxPoll = 250 * time.Millisecond
)

// Node is the local node.
type Node interface {
	// Replica returns nil on an agent.
	Replica() *replica.Replica
	// StateRevision changes whenever the replica does. It is zero on an agent.
	StateRevision() uint64
	// ReadPlace queries the leader, or any server if stale is set, and returns the index it read at.
	ReadPlace(ctx context.Context, k sup.Key, stale bool) (Place, uint64, error)
	// Activate starts a passive child and waits until it runs.
	Activate(ctx context.Context, k sup.Key) (index uint64, err error)
}

// Locator implements courier.Directory. Servers read their replica; agents query and cache.
type Locator struct {
	node   Node
	book   *peers.Book
	events *notify.Events
	life   *lifetime.Lifetime

	mu    sync.Mutex // guards cache
	cache map[actor.Key]cached
}

type cached struct {
	courier.Place
	at time.Time
}

// New returns a Locator.
func New(n Node, book *peers.Book, events *notify.Events, life *lifetime.Lifetime) *Locator {
	return &Locator{node: n, book: book, events: events, life: life, cache: map[actor.Key]cached{}}
}

// Version implements courier.Directory.
func (l *Locator) Version() uint64 { return l.node.StateRevision() }

// Known implements courier.Directory.
func (l *Locator) Known(k actor.Key) (at courier.Place, ok bool) {
	s := l.node.Replica()
	if s == nil {
		l.mu.Lock()
		h, known := l.cache[k]
		l.mu.Unlock()
		return h.Place, known && time.Since(h.at) < cacheTTL
	}
	s.FSM.View(func(s *fsm.State) {
		if p, err := Lookup(s, sup.KeyOf(k)); err == nil && p.runs() {
			at, ok = l.route(p), true
		}
	})
	return at, ok
}

// route converts p, preferring the locally known address of a server.
func (l *Locator) route(p Place) courier.Place {
	addr := l.book.Addr(p.Node)
	if addr == "" {
		addr = p.Addr
	}
	return courier.Place{
		Node: p.Node, Addr: addr, Incarnation: actor.Incarnation(max(p.Incarnation, p.Assigned)),
		Transitional: p.Assigned != 0, OnDemand: p.OnDemand,
	}
}

// Missed implements courier.Directory.
func (l *Locator) Missed(k actor.Key, inc actor.Incarnation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h, ok := l.cache[k]; ok && h.Incarnation <= inc {
		delete(l.cache, k)
	}
}

// Ask implements courier.Directory by querying the leader.
func (l *Locator) Ask(ctx context.Context, k actor.Key) (courier.Place, error) {
	p, err := l.read(ctx, k, false)
	switch {
	case err != nil:
		return courier.Place{}, err
	case !p.runs():
		return l.route(p), fmt.Errorf("%w: it is %s", actor.ErrGone, p)
	}
	return l.route(p), nil
}

func (l *Locator) read(ctx context.Context, k actor.Key, stale bool) (Place, error) {
	if deadline, ok := ctx.Deadline(); ok {
		ctx = request.WithLeaderTimeout(ctx, min(request.LeaderTimeout(ctx), time.Until(deadline)-deadlineMargin))
	}
	var p Place
	var index uint64
	err := request.RetryBusy(ctx, func() (err error) { // overload must not look like a missing child
		p, index, err = l.node.ReadPlace(ctx, sup.KeyOf(k), stale)
		return err
	})
	switch {
	case err != nil && l.life.IsClosing():
		return Place{}, actor.ErrClosed
	case err != nil:
		return Place{}, actorError(err)
	}
	if s := l.node.Replica(); s != nil && !stale {
		err = s.FSM.WaitIndex(ctx, index) // later lookups can use the replica
	} else if p.runs() {
		l.remember(k, l.route(p))
	}
	return p, err
}

// actorError maps a problem to the corresponding error of package actor.
func actorError(err error) error {
	var p *sup.Problem
	switch {
	case !errors.As(err, &p):
		return err
	case p.Code == sup.CodeNotAnActor:
		return fmt.Errorf("%w: %w", actor.ErrNotActor, p)
	case p.Code == sup.CodeNoLeader:
		return fmt.Errorf("%w: %w", actor.ErrNoNode, p)
	}
	return fmt.Errorf("%w: %w", actor.ErrGone, p)
}

// remember caches a location, evicting an arbitrary entry if the cache is full.
func (l *Locator) remember(k actor.Key, at courier.Place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for old := range l.cache {
		if len(l.cache) < maxCached {
			break
		}
		delete(l.cache, old)
	}
	l.cache[k] = cached{at, time.Now()}
}

// Find implements courier.Directory.
func (l *Locator) Find(ctx context.Context, k actor.Key, not actor.Incarnation, woken <-chan struct{}) (courier.Place, bool, error) {
	sure := false // whether the replica has caught up with the leader
	for {
		server := l.node.Replica()
		if server == nil {
			return l.poll(ctx, k, not, woken)
		}
		since := l.events.Last()
		moved := l.events.After(since)
		var p Place
		var err error
		server.FSM.View(func(s *fsm.State) { p, err = Lookup(s, sup.KeyOf(k)) })
		switch {
		case err != nil && sure:
			return courier.Place{}, false, actorError(err)
		case err != nil:
			if _, err = l.read(ctx, k, false); err != nil && ctx.Err() == nil {
				return courier.Place{}, false, err
			}
			sure = true
			if ctx.Err() == nil {
				continue
			}
		case p.Status == sup.StatusPassive:
			index, err := l.activate(ctx, k)
			if err == nil {
				err = server.FSM.WaitIndex(ctx, index)
			}
			if err != nil {
				return courier.Place{}, false, err
			}
			continue
		case p.runs() && actor.Incarnation(p.Incarnation) > not:
			return l.route(p), true, nil
		}
		if moved == nil {
			continue
		}
		select {
		case <-moved:
		case <-woken:
			return courier.Place{}, false, nil
		case <-ctx.Done():
			server.FSM.View(func(s *fsm.State) { p, _ = Lookup(s, sup.KeyOf(k)) }) // not every change is an event
			return courier.Place{}, false, waitError(ctx, p)
		case <-l.life.Closing():
			return courier.Place{}, false, actor.ErrClosed
		}
	}
}

// activate starts a passive child and returns the log index from which it is no longer passive.
func (l *Locator) activate(ctx context.Context, k actor.Key) (uint64, error) {
	index, err := l.node.Activate(ctx, sup.KeyOf(k))
	return index, actorError(err)
}

// poll is Find on a node without a replica.
func (l *Locator) poll(ctx context.Context, k actor.Key, not actor.Incarnation, woken <-chan struct{}) (courier.Place, bool, error) {
	stale := false // ask the leader first, so that "not found" is reliable
	for pause := minPoll; ; pause = min(2*pause, maxPoll) {
		p, err := l.read(ctx, k, stale)
		if err != nil && stale { // the server may be lagging
			p, err = l.read(ctx, k, false)
		}
		if err == nil && p.Status == sup.StatusPassive {
			if _, err = l.activate(ctx, k); err == nil {
				p, err = l.read(ctx, k, false)
			}
		}
		switch {
		case err != nil && ctx.Err() == nil:
			return courier.Place{}, false, err
		case err == nil && p.runs() && actor.Incarnation(p.Incarnation) > not:
			return l.route(p), true, nil
		}
		stale = true
		select {
		case <-time.After(pause):
		case <-woken:
			return courier.Place{}, false, nil
		case <-ctx.Done():
			return courier.Place{}, false, waitError(ctx, p)
		case <-l.life.Closing():
			return courier.Place{}, false, actor.ErrClosed
		}
	}
}

// waitError returns the error for a child that did not start before ctx was done (S40).
func waitError(ctx context.Context, p Place) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && p.Status != "" && !p.runs() {
		return fmt.Errorf("%w: the child is %s", actor.ErrTimeout, p)
	}
	return ctx.Err()
}
