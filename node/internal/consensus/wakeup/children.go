package wakeup

import (
	"sync"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// Children wakes those who wait for a change of particular children, so that the cost of an entry does not
// depend on the number of other waiters. The zero value is ready to use.
type Children struct {
	mu      sync.Mutex
	waiting map[sup.Key]map[chan struct{}]bool // has no empty maps
}

// Watch returns a channel that receives after each change of child k or of a sub-supervisor above it. The caller
// must call release when it stops waiting.
func (c *Children) Watch(k sup.Key) (changed <-chan struct{}, release func()) {
	wake := make(chan struct{}, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting == nil {
		c.waiting = map[sup.Key]map[chan struct{}]bool{}
	}
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		if c.waiting[at] == nil {
			c.waiting[at] = map[chan struct{}]bool{}
		}
		c.waiting[at][wake] = true
	}
	return wake, func() { c.release(k, wake) }
}

func (c *Children) release(k sup.Key, wake chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, nested := k, true; nested; at, nested = at.Supervisor.Parent() {
		delete(c.waiting[at], wake)
		if len(c.waiting[at]) == 0 {
			delete(c.waiting, at)
		}
	}
}

// Wake wakes the waiters of the given children without blocking.
func (c *Children) Wake(changed []sup.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(changed) && len(c.waiting) > 0; i++ {
		for wake := range c.waiting[changed[i]] {
			poll.Notify(wake)
		}
	}
}

// WakeAll wakes all waiters, for example because the node no longer has a replica.
func (c *Children) WakeAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, waiters := range c.waiting {
		for wake := range waiters {
			poll.Notify(wake)
		}
	}
}
