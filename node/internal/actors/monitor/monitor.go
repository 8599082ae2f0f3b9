// Package monitor reports the starts and exits of children on any node. All monitors of a node
// share one subscription to the cluster's events, so their cost does not depend on polling.
package monitor

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node/internal/lifetime"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// lookupWait is how long Monitor and Observe block for the child's current incarnation.
	lookupWait = time.Second
	// retryInterval is the pause after a failed request.
	retryInterval = 200 * time.Millisecond
	// warnAfter is how long requests may fail before that is logged.
	warnAfter = 30 * time.Second
	// maxQueued limits the events queued for one monitor. One that falls behind rereads the child.
	maxQueued = 1024
)

// Cluster reads the replicated state.
type Cluster interface {
	LastEvent(context.Context) (uint64, error)
	Follow(ctx context.Context, since uint64, f func(sup.Event) error) error
	// ReadChild returns a child's record, or the zero value if it does not exist.
	ReadChild(context.Context, sup.Key) (sup.ChildInfo, error)
	// ExitDetail returns the detail of a child_stopped event, if it is still on record.
	ExitDetail(context.Context, sup.Event) string
}

// Hub runs the monitors of one node.
type Hub struct {
	cluster Cluster
	life    *lifetime.Lifetime
	tasks   *lifetime.Group
	log     hclog.Logger
	warned  atomic.Bool // no request has succeeded since the last warning
	slow    atomic.Bool // a lookup timed out; new monitors do not block until one succeeds

	mu       sync.Mutex // guards what follows, and the queues of the watchers
	watchers map[sup.Key]map[*watcher]struct{}
	feed     *feed // nil while there are no watchers
}

// feed is the shared event subscription.
type feed struct {
	ready  chan struct{} // closed once its starting position is fixed
	cancel context.CancelFunc
}

// New returns a Hub whose goroutines run in tasks.
func New(c Cluster, life *lifetime.Lifetime, tasks *lifetime.Group, log hclog.Logger) *Hub {
	return &Hub{cluster: c, life: life, tasks: tasks, log: log, watchers: map[sup.Key]map[*watcher]struct{}{}}
}

// Monitor implements actor.Options.Monitor.
func (h *Hub) Monitor(child actor.Ref, down func(actor.Exit)) (cancel func()) {
	return h.start(&watcher{key: child.Key(), once: true, current: child.Incarnation(), up: func(actor.Incarnation) {}, down: down})
}

// Observe implements actor.Options.Observe.
func (h *Hub) Observe(child actor.Key, up func(actor.Incarnation), down func(actor.Exit)) (cancel func()) {
	return h.start(&watcher{key: child, up: up, down: down})
}

// start waits for the first lookup, so that the caller cannot miss an exit that it causes next.
func (h *Hub) start(w *watcher) (cancel func()) {
	ctx, cancel := context.WithCancel(context.Background())
	w.wake, w.lookedUp = make(chan struct{}, 1), make(chan struct{})
	ready := h.add(w)
	h.tasks.Go(func() {
		if h.await(ctx, ready) {
			h.run(ctx, w)
		}
	}, func() {
		cancel()
		h.remove(w)
	})
	if !h.slow.Load() {
		select {
		case <-w.lookedUp:
		case <-ctx.Done():
		case <-time.After(lookupWait):
			h.slow.Store(true)
		}
	}
	return cancel
}

func (h *Hub) add(w *watcher) (ready <-chan struct{}) {
	h.mu.Lock()
	k := sup.KeyOf(w.key)
	if h.watchers[k] == nil {
		h.watchers[k] = map[*watcher]struct{}{}
	}
	h.watchers[k][w] = struct{}{}
	f := h.feed
	if f == nil {
		ctx, cancel := context.WithCancel(context.Background())
		f = &feed{make(chan struct{}), cancel}
		h.feed = f
		defer h.tasks.Go(func() { h.follow(ctx, f) }, cancel)
	}
	h.mu.Unlock()
	return f.ready
}

func (h *Hub) remove(w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	k := sup.KeyOf(w.key)
	if delete(h.watchers[k], w); len(h.watchers[k]) == 0 {
		delete(h.watchers, k)
	}
	if len(h.watchers) == 0 {
		h.feed.cancel()
		h.feed = nil
	}
}

// follow distributes events until ctx is done.
func (h *Hub) follow(ctx context.Context, f *feed) {
	var since uint64
	seek := func() (err error) {
		since, err = h.cluster.LastEvent(ctx)
		return err
	}
	if !h.retry(ctx, seek) {
		return
	}
	close(f.ready)
	h.retry(ctx, func() error {
		err := h.cluster.Follow(ctx, since, func(e sup.Event) error {
			since = e.ID
			h.dispatch(f, e)
			return nil
		})
		if errors.As(err, new(*sup.EventsCompactedError)) && h.retry(ctx, seek) {
			h.resyncAll()
		}
		return err
	})
}

func (h *Hub) dispatch(f *feed, e sup.Event) {
	if e.Type != sup.EventChildStarted && e.Type != sup.EventChildRestarted && e.Type != sup.EventChildStopped {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.feed != f {
		return
	}
	for w := range h.watchers[sup.Key{Supervisor: e.Supervisor, Child: e.Child}] {
		if w.missed = w.missed || len(w.queue) >= maxQueued; !w.missed {
			w.queue = append(w.queue, e)
		}
		w.signal()
	}
}

func (h *Hub) resyncAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, all := range h.watchers {
		for w := range all {
			w.missed = true
			w.signal()
		}
	}
}

// run feeds one watcher until it is finished.
func (h *Hub) run(ctx context.Context, w *watcher) {
	var child sup.ChildInfo
	read := func() (err error) {
		child, err = h.cluster.ReadChild(ctx, sup.KeyOf(w.key))
		return err
	}
	if !h.retry(ctx, read) {
		return
	}
	h.slow.Store(false)
	close(w.lookedUp)
	for w.sync(child); !w.finished && h.await(ctx, w.wake); {
		h.mu.Lock()
		events, missed := w.queue, w.missed
		w.queue, w.missed = nil, false
		h.mu.Unlock()
		for _, e := range events {
			w.apply(e, func() string {
				ctx, cancel := context.WithTimeout(ctx, lookupWait)
				defer cancel()
				return h.cluster.ExitDetail(ctx, e)
			})
		}
		if missed && h.retry(ctx, read) {
			w.sync(child)
		}
	}
}

// retry calls f until it succeeds. It reports false if ctx or the node ends first.
func (h *Hub) retry(ctx context.Context, f func() error) bool {
	for failingSince := time.Now(); ; {
		began := time.Now()
		err := f()
		if err == nil {
			h.warned.Store(false)
			return true
		}
		if time.Since(began) >= warnAfter { // it has been following the events until now
			failingSince = time.Now()
		}
		if h.life.Sleep(ctx, retryInterval) != nil {
			return false
		}
		if time.Since(failingSince) >= warnAfter && !h.warned.Swap(true) {
			h.log.Warn("monitors cannot read the state of the cluster, and keep trying", "error", err)
		}
	}
}

func (h *Hub) await(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
	case <-h.life.Closing():
	}
	return false
}
