// Package bubble lets a node run inside a bubble of testing/synctest. The time of a bubble advances only
// while all its goroutines wait for channels or timers. One that waits for a socket or a sync.Mutex stops it.
package bubble

import (
	"sync"
	"time"
)

// Inside reports whether the caller runs in a bubble, whose time has no monotonic reading.
func Inside() bool {
	now := time.Now()
	return now == now.Round(0)
}

// Mutex is a lock whose waiters let virtual time advance. Use it in place of a sync.Mutex that is held during a
// remote call or a write to the Raft log. The zero value is unlocked.
type Mutex struct {
	mu      sync.Mutex // guards the fields below
	held    bool
	waiters []chan struct{}
}

// Lock takes the lock. Waiters get it in the order of their arrival.
func (m *Mutex) Lock() {
	m.mu.Lock()
	if !m.held {
		m.held = true
		m.mu.Unlock()
		return
	}
	granted := make(chan struct{})
	m.waiters = append(m.waiters, granted)
	m.mu.Unlock()
	<-granted
}

// Unlock releases the lock.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.waiters) == 0 {
		m.held = false
		return
	}
	close(m.waiters[0])
	m.waiters = m.waiters[1:]
}
