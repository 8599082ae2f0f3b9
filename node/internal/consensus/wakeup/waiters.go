// Package wakeup wakes goroutines that wait for the local replica to complete a request or record
// an event.
package wakeup

import (
	"sync"

	"github.com/supnode/supnode/fsm"
)

// Waiters delivers request outcomes. The HTTP and RPC limits on concurrent requests bound its size.
type Waiters struct {
	mu sync.Mutex
	m  map[string][]chan *fsm.Outcome // by request key
}

// Add registers a wait for the outcome of key. The caller must call forget afterwards.
func (w *Waiters) Add(key string) (done <-chan *fsm.Outcome, forget func()) {
	ch := make(chan *fsm.Outcome, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.m == nil {
		w.m = make(map[string][]chan *fsm.Outcome)
	}
	w.m[key] = append(w.m[key], ch)
	return ch, func() { w.remove(key, ch) }
}

func (w *Waiters) remove(key string, ch chan *fsm.Outcome) {
	w.mu.Lock()
	defer w.mu.Unlock()
	rest := w.m[key][:0:0]
	for _, c := range w.m[key] {
		if c != ch {
			rest = append(rest, c)
		}
	}
	if len(rest) == 0 {
		delete(w.m, key)
	} else {
		w.m[key] = rest
	}
}

// Len returns the number of awaited requests.
func (w *Waiters) Len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.m)
}

// Complete delivers outcomes without blocking.
func (w *Waiters) Complete(done []fsm.Completion) {
	if len(done) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range done {
		for _, ch := range w.m[c.Key] {
			select {
			case ch <- c.Outcome:
			default: // already delivered
			}
		}
	}
}
