package actors

import (
	"context"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Computation keeps goroutines of a node's process busy.
type Computation struct {
	PerProcessor int
	Bounded      bool // they share one slot for each processor, as in the Go guide
	For          time.Duration
}

// Compute starts a computation in each of the processes.
func (c *Cluster) Compute(ctx context.Context, work Computation, processes ...int) error {
	for _, i := range processes {
		if _, err := c.ask(ctx, i, request{Compute: &work}); err != nil {
			return err
		}
	}
	return nil
}

// start returns at once. The goroutines begin a moment later, so that the process can answer the driver first.
func (c *Computation) start() {
	processors := runtime.GOMAXPROCS(0)
	goroutines, end := c.PerProcessor*processors, time.Now().Add(c.For)
	slots := make(chan struct{}, goroutines)
	if c.Bounded {
		slots = make(chan struct{}, processors)
	}
	for range goroutines {
		time.AfterFunc(100*time.Millisecond, func() {
			for time.Now().Before(end) {
				slots <- struct{}{}
				holdProcessor(min(100*time.Millisecond, time.Until(end)))
				<-slots
			}
		})
	}
}

// holdProcessor occupies a processor of Go's scheduler as computing does, but uses little CPU time. Two cores can
// therefore imitate several hosts.
func holdProcessor(d time.Duration) {
	pause := unix.NsecToTimespec(time.Millisecond.Nanoseconds())
	for end := time.Now().Add(d); time.Until(end) > 0; { // these calls let the scheduler preempt the goroutine
		_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&pause)), 0, 0) // a preemption interrupts it
	}
}
