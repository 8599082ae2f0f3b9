package monitor

import (
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// watcher turns the records and events of one child into notifications. Events may be older than
// the last record it read; incarnations only increase, which identifies them.
type watcher struct {
	key  actor.Key
	once bool // report one exit, then finish
	up   func(actor.Incarnation)
	down func(actor.Exit)

	wake     chan struct{}
	lookedUp chan struct{}
	queue    []sup.Event // guarded by Hub.mu
	missed   bool        // events were dropped; guarded by Hub.mu

	current  actor.Incarnation // the incarnation whose exit is outstanding, or 0
	started  bool              // its init has returned
	floor    actor.Incarnation // lower incarnations have been dealt with
	finished bool
}

func (w *watcher) signal() {
	poll.Notify(w.wake)
}

// sync adopts the child's current record.
func (w *watcher) sync(child sup.ChildInfo) {
	inc := actor.Incarnation(child.Incarnation)
	if !w.finished && (w.current != 0 && w.current != inc || w.once && inc == 0) {
		w.exited(actor.Exit{Incarnation: w.current, Reason: actor.Gone})
	}
	if w.finished || inc == 0 {
		return
	}
	w.current, w.floor = inc, inc
	if child.StartedAt != nil {
		w.running()
	}
}

// apply handles a start or stop event.
func (w *watcher) apply(e sup.Event, detail func() string) {
	inc := actor.Incarnation(e.Incarnation)
	if w.finished || inc == 0 || inc < w.floor {
		return
	}
	if e.Type != sup.EventChildStopped {
		w.current, w.floor = inc, inc
		w.running()
		return
	}
	w.exited(actor.Exit{Incarnation: inc, Reason: actor.Reason(e.Reason), Detail: detail(), InitFailed: !w.started})
}

func (w *watcher) running() {
	if !w.started {
		w.started = true
		w.up(w.current)
	}
}

func (w *watcher) exited(e actor.Exit) {
	e.Key = w.key
	w.current, w.started, w.floor, w.finished = 0, false, e.Incarnation+1, w.once
	w.down(e)
}
