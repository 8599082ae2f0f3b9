package agent

import (
	"context"
	"sync"

	"github.com/supnode/supnode/node/clock"
	sup "github.com/supnode/supnode/supervisor"
)

// gate enforces the lease independently of the machine. It refuses spawns without a lease (A2),
// fences at the deadline, and exits the process if a child remains at deadline + F (A3).
type gate struct {
	clock   clock.Clock
	runners []Runner
	sink    func(Event)
	exit    func(why string)
	wakeup  chan struct{} // wakes run

	// mu guards what follows. Runners are called under it, so that no spawn slips past a fence; they don't block.
	mu          sync.Mutex
	session     sup.Session
	deadline    Instant
	fenceBudget int64
	closed      bool    // the lease of session is over, or none was ever given
	exitAt      Instant // once closed: exit the process if children remain at this time

	childrenMu sync.Mutex // guards held; locked last, because runners report exits synchronously
	children   map[incarnationID]struct{}
}

type incarnationID struct {
	key sup.Key
	inc sup.Incarnation
}

func newGate(c clock.Clock, sink func(Event), exit func(string)) *gate {
	return &gate{clock: c, sink: sink, exit: exit, wakeup: make(chan struct{}, 1), closed: true, children: map[incarnationID]struct{}{}}
}

// setLease opens the gate until the deadline. It returns false if the lease has already expired,
// regardless of the grant.
func (g *gate) setLease(l Lease) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.session == l.Session {
		if !g.closed && g.clock.Now() >= g.deadline {
			g.close()
		}
		if g.closed {
			return false
		}
	}
	g.session, g.deadline, g.fenceBudget, g.closed = l.Session, l.Deadline, l.Fence, false
	for _, r := range g.runners {
		r.Lease(l)
	}
	g.wake()
	return true
}

// spawn starts an incarnation, unless the gate is closed.
func (g *gate) spawn(r Runner, sp Spawn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || sp.Session != g.session || g.clock.Now() >= g.deadline {
		return false
	}
	if !sp.Keep { // the fence does not wait for keep commands
		g.childrenMu.Lock()
		g.children[incarnationID{sp.Key, sp.Inc}] = struct{}{}
		g.childrenMu.Unlock()
	}
	r.Spawn(sp)
	return true
}

// ended records that an incarnation has exited.
func (g *gate) ended(k sup.Key, inc sup.Incarnation) {
	g.childrenMu.Lock()
	defer g.childrenMu.Unlock()
	delete(g.children, incarnationID{k, inc})
	if len(g.children) == 0 {
		g.wake()
	}
}

// empty reports whether all children that the fence covers have exited.
func (g *gate) empty() bool {
	g.childrenMu.Lock()
	defer g.childrenMu.Unlock()
	return len(g.children) == 0
}

// fence closes the gate before the deadline.
func (g *gate) fence() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.close()
	g.wake()
}

func (g *gate) close() {
	if g.closed {
		return
	}
	g.closed = true
	g.exitAt = Lease{Deadline: g.deadline, Fence: g.fenceBudget}.exitAt(g.clock.Now())
	for _, r := range g.runners {
		r.Fence()
	}
}

func (g *gate) wake() {
	select {
	case g.wakeup <- struct{}{}:
	default:
	}
}

// run enforces the deadline until ctx ends.
func (g *gate) run(ctx context.Context) {
	for {
		at, why := g.enforce()
		if why != "" {
			g.exit(why)
			return
		}
		var timer <-chan struct{}
		stop := func() {}
		if at != never {
			timer, stop = g.clock.After(at)
		}
		select {
		case <-ctx.Done():
			stop()
			return
		case <-g.wakeup:
		case <-timer:
		}
		stop()
	}
}

// enforce performs what is due and returns the next wake-up time, or a reason to exit.
func (g *gate) enforce() (next Instant, why string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.clock.Now()
	switch {
	case !g.closed && now >= g.deadline:
		g.close()
		g.sink(GuardianLapsed{Session: g.session})
	case !g.closed:
		return g.deadline, ""
	}
	switch {
	case g.empty():
		return never, ""
	case now >= g.exitAt:
		return never, stoppedLate
	}
	return g.exitAt, ""
}
