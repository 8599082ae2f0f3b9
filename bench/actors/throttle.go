package actors

import (
	"context"
	"sync"
	"syscall"
	"time"
)

// Throttled processes run for throttleSlice between two pauses. If the controller wakes late, maxPause keeps
// it from causing an election by itself.
const throttleSlice, maxPause = 5 * time.Millisecond, 50 * time.Millisecond

// Throttle limits the processes to a total share of one core until release is called. Like a cgroup's
// quota it pauses them all, but it needs no privilege. No process may be started meanwhile.
func (c *Cluster) Throttle(ctx context.Context, cores float64) (release func()) {
	var all []int
	for i := range c.running {
		all = append(all, i)
	}
	signal := func(s syscall.Signal) {
		for _, i := range all {
			_ = c.Signal(i, s) // the next request reports a process that has exited
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var throttling sync.WaitGroup
	throttling.Go(func() {
		for before := c.CPU(all...); ctx.Err() == nil; {
			began := time.Now()
			time.Sleep(throttleSlice)
			used := c.CPU(all...) - before
			before += used
			if debt := time.Duration(float64(used)/cores) - time.Since(began); debt > 0 {
				signal(syscall.SIGSTOP)
				time.Sleep(min(debt, maxPause))
				signal(syscall.SIGCONT)
			}
		}
	})
	return func() {
		cancel()
		throttling.Wait()
	}
}
