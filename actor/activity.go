package actor

import "time"

// maxHandlerTimes is how many handlers of a behavior are timed between two calls of HandlerTimes. Timing all
// of them would cost about as much as a cast.
const maxHandlerTimes = 1000

// progressStride is how often a cell publishes its progress while it is neither timed nor watched by Busy.
const progressStride = 32

// beginHandler publishes the cell's progress, and reports whether the next handler is timed.
func (c *cell) beginHandler(began *time.Time, unfinished int) bool {
	c.unfinished.Store(uint32(unfinished))
	c.behavior.recordTime(began)
	if len(c.behavior.times) < maxHandlerTimes {
		*began = time.Now()
	}
	return !began.IsZero()
}

// recordTime ends the measurement of a handler, if one has begun.
func (b *behaviorInfo) recordTime(began *time.Time) {
	if began.IsZero() {
		return
	}
	select {
	case b.times <- time.Since(*began):
	default:
	}
	*began = time.Time{}
}

// HandlerTimes reports the durations of the first 1,000 or so handlers of each behavior since its last call.
// observe must not call the System.
func (s *System) HandlerTimes(observe func(behavior string, d time.Duration)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, b := range s.behaviors {
		for range len(b.times) {
			observe(name, <-b.times)
		}
	}
}

// handlerSeen is the bit of cell.unfinished that Busy sets, and that the next handler clears.
const handlerSeen = 1 << 31

// Busy reports each actor that is in a handler, and the messages that wait for it. The handler's time counts
// from the first call of Busy that saw it. visit must not call the System.
func (s *System) Busy(visit func(k Key, behavior string, running time.Duration, queued int)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.cells.All(func(c *cell) {
		if c.unfinished.Load()&^handlerSeen == 0 {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		unfinished := c.unfinished.Or(handlerSeen)
		if unfinished&handlerSeen == 0 {
			c.extra().handlerSeen = time.Now()
		}
		queued := max(int(unfinished&^handlerSeen)-1, 0)
		if c.in != nil {
			queued += len(c.in.s)
		}
		visit(c.slot.key, c.behavior.name, time.Since(c.more.handlerSeen), queued)
	})
}
