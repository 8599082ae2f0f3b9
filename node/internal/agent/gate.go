package agent

import (
	"context"
	"runtime"
	"slices"
	"sync"

	"github.com/supnode/supnode/internal/host/clock"
	sup "github.com/supnode/supnode/supervisor"
)

// gate stands between the machine and the runners, and enforces the lease from its own goroutine in
// case the machine is stuck. It refuses spawns without a lease (A2) and fences the children at the
// deadline. If one still runs when the fence budget is used up, it exits the process, unless its runner
// verifies the fence (A3).
type gate struct {
	clock   clock.Clock
	runners []Runner
	sink    func(Event)
	exit    func(why string)
	wakeup  chan struct{} // makes run look at the state again

	// mu guards the lease. The runners, which never block, are called while it is held, so that no
	// child can start after a fence.
	mu sync.Mutex
	// session, deadline and fenceBudget are those of the machine's latest Lease action.
	session     sup.Session
	deadline    Instant
	fenceBudget int64
	// closed means that the lease of session is over, or that there has been no lease yet. Only
	// the lease of another session opens the gate again.
	closed bool
	// exitAt is when the process exits if children remain. It is meaningful only while closed is set.
	exitAt Instant
	// verified means that the runner has verified the fence. It is meaningful only while closed is set.
	verified bool
	// final means that the machine has stopped, and Run waits for the children.
	final bool
	// spareTurns is how often run may still yield to the other goroutines instead of exiting.
	spareTurns int

	// childrenMu guards children. It is separate from mu and locked after it, because a runner may
	// report an exit from within a call that the gate makes.
	childrenMu sync.Mutex
	// children are the incarnations that have started and not exited, except for keep commands. The
	// value says whether the child's runner is the one that can verify a fence.
	children map[incarnationID]bool
}

// fenceVerifier is the optional part of a Runner. Only the runner of commands has it.
type fenceVerifier interface{ VerifyFence() bool }

type incarnationID struct {
	key sup.Key
	inc sup.Incarnation
}

func newGate(c clock.Clock, sink func(Event), exit func(string)) *gate {
	return &gate{
		clock: c, sink: sink, exit: exit, wakeup: make(chan struct{}, 1),
		closed: true, children: map[incarnationID]bool{},
	}
}

// setLease opens the gate until the new deadline. It returns false if the session's lease has
// already ended here, because a late grant must not revive it.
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
		_, verifiable := r.(fenceVerifier)
		g.childrenMu.Lock()
		g.children[incarnationID{sp.Key, sp.Inc}] = verifiable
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

// close fences the children and sets exitAt. The caller holds mu.
func (g *gate) close() {
	if g.closed {
		return
	}
	g.closed, g.verified = true, false
	g.exitAt = Lease{Deadline: g.deadline, Fence: g.fenceBudget}.exitAt(g.clock.Now())
	for _, r := range g.runners {
		r.Fence()
	}
}

// verifyFence reports whether none of the fenced children can run any more.
func (g *gate) verifyFence() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed && g.verify()
}

// verify asks the runner of commands, if all unconfirmed children are commands. The caller holds mu.
func (g *gate) verify() bool {
	if g.final {
		return false
	}
	if g.verified {
		return true
	}
	g.childrenMu.Lock()
	allExited, verifiable := len(g.children) == 0, true
	for _, can := range g.children { // any order: a conjunction
		verifiable = verifiable && can
	}
	g.childrenMu.Unlock()
	g.verified = allExited || verifiable && slices.ContainsFunc(g.runners, func(r Runner) bool {
		verifier, ok := r.(fenceVerifier)
		return ok && verifier.VerifyFence()
	})
	return g.verified
}

// turnsToStop is how many turns of Go's run queue the children get beyond the fence budget if their lease had no
// deadline. In a busy program, a timer wakes the gate long before a canceled actor has had its turn.
const turnsToStop = 8

// finish bounds the wait for the children once the machine has stopped, also if the lease has no deadline
// or a verified fence has waived the exit.
func (g *gate) finish(ttl int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	by := g.clock.Now() + ttl
	if g.deadline == endless {
		g.deadline, g.spareTurns = by, turnsToStop
	}
	if g.closed && g.verified {
		g.exitAt = by
	}
	g.final = true
	g.wake()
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
		if why != "" && g.takeSpareTurn() {
			runtime.Gosched()
			continue
		}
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

func (g *gate) takeSpareTurn() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.spareTurns--
	return g.spareTurns >= 0
}

// enforce closes the gate if the deadline has passed. It returns when to call it again, or the
// reason for which the process must exit.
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
	case now < g.exitAt:
		return g.exitAt, ""
	case g.verify():
		return never, ""
	}
	return never, stoppedLate
}
