package wakeup

import (
	"sync"
)

// Events tracks the ID of the newest event. The zero value is ready to use.
type Events struct {
	mu      sync.Mutex
	newest  uint64        // id of the newest event
	changed chan struct{} // closed when newest changes; nil without waiters
	waiting int
}

// Advance records the ID of the newest event without blocking.
func (e *Events) Advance(newest uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if newest == e.newest {
		return
	}
	e.newest = newest
	if e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

// After returns a channel that is closed at the next event, or nil if an event after since already
// exists.
func (e *Events) After(since uint64) <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.newest > since {
		return nil
	}
	if e.changed == nil {
		e.changed = make(chan struct{})
	}
	return e.changed
}

// Wake wakes all waiters, for example because the node no longer has a replica.
func (e *Events) Wake() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

// Last returns the ID of the newest event.
func (e *Events) Last() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.newest
}

// Len returns the number of long-poll slots in use.
func (e *Events) Len() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.waiting
}

// Acquire takes a long-poll slot, unless limit slots are in use.
func (e *Events) Acquire(limit int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiting >= limit {
		return false
	}
	e.waiting++
	return true
}

// Release returns a slot taken by Acquire.
func (e *Events) Release() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.waiting--
}
