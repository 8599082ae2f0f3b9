package agent

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/host/pause"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/overload"
	sup "github.com/supnode/supnode/supervisor"
)

// Options are the dependencies of a Driver. All are required.
type Options struct {
	// Agent describes the node; its Behaviors are those of Use.
	Agent     Config
	Clock     clock.Clock
	Connector Connector
	// Remember persists state for the node's next process. Run returns its error.
	Remember func(Remember) error
	// Exit terminates the process if a child still runs when the fence budget after the lease's
	// deadline is used up (A3). It returns only in tests.
	Exit func(why string)
	// Load explains the lapses of the lease. It may be nil.
	Load   *overload.Monitor
	Logger hclog.Logger
	// Record, if set, stores what the next process needs after a crash, before any action that depends on it.
	Record func(Record)
}

// RejectedError is returned by Run when the cluster refuses this node.
type RejectedError struct {
	Why  string
	Copy bool // another process runs with this node's identity
}

func (e *RejectedError) Error() string { return "the cluster refuses this node: " + e.Why }

// errFenced ends Run after Exit.
var errFenced = errors.New("children did not stop when their lease expired")

// Driver runs a Machine: it owns the goroutine that steps it, its clock, its stream and its runners.
//
//	d := agent.NewDriver(options)
//	exec, err := guardian.Start(config, d.Sink)
//	d.Use(exec, "exec")
//	err = d.Run(ctx)
type Driver struct {
	o             Options
	log           hclog.Logger
	gate          *gate
	behaviors     map[string]Runner // the runner of each behavior; fixed once Run has begun
	searchTimeout time.Duration     // how long one search for the leader may take

	// Other goroutines reach the loop through these queues.
	inbox        *inbox           // events from the runners, the gate and Leave
	streamEvents chan streamEvent // what happens on the streams, in order
	grants       chan streamEvent // frames that renew the lease, which overtake streamEvents
	calls        chan func()      // functions to run between two steps; see call
	failed       chan error       // the first error of another goroutine, which ends Run

	// unsaved holds the newest state that persistLoop has yet to save. The loop replaces an older
	// value, so it never waits for the disk.
	unsaved chan Remember

	// These fields belong to the goroutine of Run.
	machine   *Machine
	recorded  Record          // the last that Options.Record was given
	link      *link           // the latest stream, which may have closed
	timer     <-chan struct{} // fires at the time of the latest Wake; nil after it has fired
	stopTimer func()
	err       error                // the result of Run; setting it ends the loop
	progress  chan RestartProgress // read by the latest call of Restart
	expiry    *expiry              // of the last session, until the next one begins
	// paused stops the loop from reading streamEvents. Grants, timers and exits are still handled.
	paused bool
	// exported stops all steps, because the next process continues from the exported state.
	exported bool

	closing   chan struct{}
	closeOnce sync.Once
	left      chan struct{} // closed after the node has left and kept is set
	kept      []sup.Key
	ended     chan struct{} // closed when Run is over

	mu     sync.Mutex // guards status and ran
	status Status
	ran    bool
}

// expiry describes the moment at which a lease ran out.
type expiry struct {
	term            leaderTerm
	load            overload.Reading
	stoppedChildren bool
}

// NewDriver makes a driver; nothing runs before Run.
func NewDriver(o Options) *Driver {
	d := &Driver{
		o: o, log: o.Logger, inbox: newInbox(), behaviors: map[string]Runner{},
		streamEvents: make(chan streamEvent, inboxFrames), grants: make(chan streamEvent, maxGrants),
		unsaved: make(chan Remember, 1), failed: make(chan error, 1),
		searchTimeout: time.Duration(max(o.Agent.Settings.LeaseTTL, int64(time.Second))), stopTimer: func() {},
		calls: make(chan func()), closing: make(chan struct{}), left: make(chan struct{}), ended: make(chan struct{}),
	}
	d.gate = newGate(o.Clock, d.inbox.put, func(why string) {
		o.Exit(why)
		d.fail(errFenced)
	})
	return d
}

// Sink takes the events of runners: Started, Ended, Hanging, Rechecked, GuardianLapsed and
// GuardianLost. It does not block.
func (d *Driver) Sink(ev Event) {
	if e, ok := ev.(Ended); ok {
		d.gate.ended(e.Key, e.Inc)
	}
	d.inbox.put(ev)
}

// ClusterChanged announces that new streams lead to another cluster. It does not block.
func (d *Driver) ClusterChanged() { d.inbox.put(ClusterChanged{}) }

// Use registers a runner for some behaviors and takes ownership of it. Call it before Run.
func (d *Driver) Use(r Runner, behaviors ...string) {
	d.gate.runners = append(d.gate.runners, r)
	for _, b := range behaviors {
		d.behaviors[b] = r
	}
}

// Run runs the agent until ctx is done, Close is called, the node has left or an error occurs. It
// closes all runners before it returns.
func (d *Driver) Run(ctx context.Context) error {
	if !d.prepareRun() {
		return errors.New("the agent is closed or already running")
	}
	defer close(d.ended)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	if m := d.machine; m.deadline != 0 { // an imported machine already has a lease
		d.perform(Lease{Session: m.session, Deadline: m.deadline, Fence: m.fenceBudget})
	}
	var others, gateDone sync.WaitGroup
	// The gate must run until the runners have closed.
	gateCtx, stopGate := context.WithCancel(context.Background())
	gateDone.Go(func() { d.gate.run(gateCtx) })
	others.Go(func() { d.maintainStream(ctx) })
	others.Go(func() { d.persistLoop(ctx) })

	d.loop(ctx)

	d.gate.finish(d.machine.ttl)
	cancel()
	others.Wait()
	d.stopTimer()
	d.closeRunners()
	stopGate()
	gateDone.Wait()
	return d.err
}

// prepareRun creates the machine. It returns false if the driver is closed or has already run.
func (d *Driver) prepareRun() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case <-d.closing:
		return false
	default:
	}
	if d.ran {
		return false
	}
	d.ran = true
	c := d.o.Agent
	_, c.local = d.o.Clock.(*pause.Clock)
	for b := range d.behaviors {
		c.Behaviors = append(c.Behaviors, b)
	}
	slices.Sort(c.Behaviors)
	c.Behaviors = slices.Compact(c.Behaviors)
	if d.machine == nil {
		d.machine = New(c)
	}
	d.machine.cfg = c // an imported machine was made before Use
	d.status = d.machine.Status()
	return true
}

// Close kills the children without handing them over and waits for Run to return.
func (d *Driver) Close() {
	first := false
	d.closeOnce.Do(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		close(d.closing)
		first = !d.ran
	})
	if first {
		d.closeRunners()
		close(d.ended)
	}
	<-d.ended
}

// defaultLeaveTimeout is the timeout of Leave when its context has no deadline.
const defaultLeaveTimeout = 30 * time.Second

// maxLeaveTimeout keeps a distant deadline from overflowing the clock.
const maxLeaveTimeout = 365 * 24 * time.Hour

// Leave hands the children over to other nodes before ctx's deadline, and then stops the agent
// (P3). It returns the children that were stopped in place instead.
func (d *Driver) Leave(ctx context.Context) (kept []sup.Key, err error) {
	timeout := defaultLeaveTimeout
	if at, ok := ctx.Deadline(); ok {
		timeout = min(time.Until(at), maxLeaveTimeout)
	}
	timeout -= min(timeout/10, time.Second) // to return before ctx ends, on a busy machine too
	d.inbox.put(Leave{By: d.o.Clock.Now() + int64(max(0, timeout))})
	select {
	case <-d.left:
		return d.kept, nil
	case <-d.ended:
		select {
		case <-d.left:
			return d.kept, nil
		default:
			return nil, errors.New("the agent stopped before the node had left")
		}
	case <-ctx.Done():
		return nil, fmt.Errorf("leave the cluster: %w", ctx.Err())
	}
}

// Status is the agent's view of itself.
func (d *Driver) Status() Status {
	d.mu.Lock()
	s := d.status
	d.mu.Unlock()
	now := d.o.Clock.Now()
	s.Live = s.Live && now < s.Deadline
	if s.Deadline == endless { // readiness checks and metrics show an ordinary lease
		s.Deadline = now + d.o.Agent.Settings.LeaseTTL
	}
	return s
}

// loop runs the state machine until it stops.
func (d *Driver) loop(ctx context.Context) {
	d.step(Tick{})
	for !d.status.Over && d.err == nil {
		events, grants, streamEvents, timer := d.inbox.wake, d.grants, d.streamEvents, d.timer
		if d.paused || d.exported {
			streamEvents = nil
		}
		if d.exported {
			events, grants, timer = nil, nil, nil
		}
		select {
		case <-ctx.Done():
			return
		case <-d.closing:
			return
		case d.err = <-d.failed:
		case f := <-d.calls:
			f()
		case <-events:
			runtime.Gosched() // batch simultaneous exits
			d.drainInbox()
		case t := <-grants:
			d.step(t.ev)
		case t := <-streamEvents:
			if _, up := t.ev.(StreamUp); up {
				d.link = t.link
			}
			for i, ev := range splitOrders(t.ev) {
				if i > 0 {
					runtime.Gosched() // keep Raft and renewals from queueing behind thousands of new goroutines
				}
				d.drainGrants()
				d.step(ev)
			}
		case <-timer:
			d.timer = nil
			d.drainInbox(Tick{})
		}
	}
}

// These limits keep each step short, so that bulk work does not delay renewals (F2).
const (
	maxEventsPerStep = 512 // events from the runners in one step
	maxOrders        = 64  // spawn and stop orders in one step
)

// drainInbox passes the runners' events to the machine in batches. After a fence there is one batch, so
// that the machine sees every exit before it decides that one is missing (A3).
func (d *Driver) drainInbox(more ...Event) {
	evs, batchSize := append(d.inbox.take(), more...), maxEventsPerStep
	if d.status.Fenced > 0 {
		batchSize = max(batchSize, len(evs))
	}
	for evs := range slices.Chunk(evs, batchSize) {
		d.drainGrants()
		d.step(evs...)
	}
}

// drainGrants handles pending grants ahead of other events.
func (d *Driver) drainGrants() {
	for {
		select {
		case t := <-d.grants:
			d.step(t.ev)
		default:
			return
		}
	}
}

// splitOrders splits a frame with many orders into several events.
func splitOrders(ev Event) (parts []Event) {
	r, ok := ev.(Received)
	stops, spawns := r.Frame.Stops, r.Frame.Spawns
	if !ok || len(stops)+len(spawns) <= maxOrders {
		return []Event{ev}
	}
	for len(stops)+len(spawns) > 0 {
		n := min(len(stops), maxOrders)
		k := min(len(spawns), maxOrders-n)
		r.Frame.Stops, r.Frame.Spawns = stops[:n], spawns[:k]
		stops, spawns = stops[n:], spawns[k:]
		parts = append(parts, r)
		r.Frame = lease.ToAgent{}
	}
	return parts
}

// step runs the state machine once and performs its actions. It reads the clock before anything is
// sent, so that a lease never counts from later than its renewal left the node (A1).
func (d *Driver) step(evs ...Event) {
	for _, ev := range evs {
		if e, ok := ev.(Ended); ok && e.Reason == sup.ExitError { // the log outlives the child's record
			d.log.Warn("child failed", "child", e.Key.String(), "incarnation", e.Inc.Token(), "reason", e.Detail)
		}
	}
	now := d.o.Clock.Now()
	if d.machine.isExitDue(now) && d.gate.verifyFence() {
		evs = append(slices.Clip(evs), FenceVerified{})
	}
	actions := d.machine.StepAll(evs, now)
	d.record()
	for _, a := range actions {
		d.perform(a)
	}
	s := d.machine.Status()
	d.logChanges(d.status, s)
	d.mu.Lock()
	d.status = s
	d.mu.Unlock()
}

// logChanges logs significant status changes.
func (d *Driver) logChanges(prev, cur Status) {
	if cur.Lapses > prev.Lapses {
		load, stopped := d.o.Load.Read(d.overdue(prev)), prev.Children-prev.Keeps
		d.log.Warn("lease lapsed; stopping children", append([]any{"session", prev.Session, "reason", cur.LastLapse,
			"children", stopped, "kept_running", cur.Keeps}, load.LogValues()...)...)
		if hasExpired := cur.LastLapse == notRenewed || cur.LastLapse == timerFired; hasExpired && !cur.Leaving {
			d.expiry = &expiry{d.machine.leaderTerm, load, stopped > 0}
		}
	}
	if cur.Discarded != prev.Discarded && cur.Discarded != "" {
		d.log.Warn("killing commands with on_disconnect: keep", "reason", cur.Discarded, "children", prev.Keeps)
	}
	if cur.Session != prev.Session && !cur.Session.IsZero() {
		d.log.Info("registered", "session", cur.Session)
		if e := d.expiry; e != nil {
			d.o.Load.RecordLapse(e.load, e.term == d.machine.leaderTerm, e.stoppedChildren)
			d.expiry = nil
		}
	}
	if cur.Waiting && !prev.Waiting {
		d.log.Warn("waiting for the node's previous lease to expire: the host has rebooted, or the data directory was copied")
	}
	if cur.Leaving && !prev.Leaving {
		d.log.Info("leaving the cluster", "children", cur.Children)
	}
	if cur.Differs != prev.Differs && cur.Differs != "" {
		d.log.Warn("configured settings are ignored, because the cluster has stored others; "+
			"change those with `supnode cluster set`, or with fsm.Set in a Go program", "settings", cur.Differs)
	}
	if cur.RefusedSpawns > prev.RefusedSpawns {
		d.log.Debug("refused spawn orders", "count", cur.RefusedSpawns-prev.RefusedSpawns)
	}
}

// overdue returns how long ago the lease of a status ended. It is negative before that, and 0 without a lease.
func (d *Driver) overdue(s Status) time.Duration {
	if s.Deadline == 0 {
		return 0
	}
	return time.Duration(d.o.Clock.Now() - s.Deadline)
}

// perform carries out one action of the machine.
func (d *Driver) perform(a Action) {
	switch a := a.(type) {
	case Send:
		if d.link != nil && d.link.id == a.Stream {
			d.link.send(a.Frame)
		}
	case Hangup:
		if d.link != nil && d.link.id == a.Stream {
			d.link.close()
		}
	case Spawn:
		d.spawn(a)
	case Stop:
		for _, r := range d.gate.runners {
			r.Stop(a)
		}
	case Kill:
		for _, r := range d.gate.runners {
			r.Kill(a)
		}
	case Offer:
		for _, r := range d.gate.runners {
			r.Offer(a)
		}
	case Lease:
		if !d.gate.setLease(a) {
			d.inbox.put(GuardianLapsed{Session: a.Session})
		}
	case Fence:
		d.gate.fence()
	case Exit:
		d.err = errFenced
		d.o.Exit(a.Why)
	case Left:
		d.kept = a.Kept
		if unmoved := d.machine.leave.unexpected(a.Kept); len(unmoved) > 0 {
			d.log.Warn("children were stopped in place instead of being moved", "children", unmoved, "reason", a.Why)
		}
		close(d.left)
	case RestartProgress:
		select {
		case d.progress <- a:
		default:
		}
	case Rejected:
		d.err = &RejectedError{Why: a.Why, Copy: a.Copy}
	case Remember:
		select {
		case <-d.unsaved:
		default:
		}
		d.unsaved <- a
	case Wake:
		d.stopTimer()
		d.timer, d.stopTimer = d.o.Clock.After(a.At)
	}
}

// spawn starts an incarnation or reports that it cannot start.
func (d *Driver) spawn(sp Spawn) {
	r := d.behaviors[sp.Behavior]
	switch {
	case r == nil:
		d.inbox.put(Ended{Key: sp.Key, Inc: sp.Inc, Reason: sup.ExitError, InitFailed: true,
			Detail: fmt.Sprintf("behavior %q is not registered on this node", sp.Behavior)})
	case !d.gate.spawn(r, sp):
		d.inbox.put(Ended{Key: sp.Key, Inc: sp.Inc, Reason: sup.ExitNodeDown, Detail: "the lease expired before the child started"})
	}
}

// persistLoop persists state in the background so that a slow disk cannot block the machine.
func (d *Driver) persistLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case a := <-d.unsaved:
			if err := d.o.Remember(a); err != nil {
				d.fail(fmt.Errorf("persist generation %d: %w", a.Gen, err))
				return
			}
		}
	}
}

// fail ends Run with an error; only the first counts.
func (d *Driver) fail(err error) {
	select {
	case d.failed <- err:
	default:
	}
}

func (d *Driver) closeRunners() {
	for _, r := range d.gate.runners {
		r.Close()
	}
}
