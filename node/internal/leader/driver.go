package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/host/pause"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxInputs bounds the state machine's input queue. It exceeds the limit on nodes, because every
	// agent may answer the orders of one entry at the same time.
	maxInputs = 16384
	// maxStepInputs bounds the queued inputs that one step handles. A step reads the state, so
	// Apply waits for it.
	maxStepInputs = 256
	// MaxReads bounds the reads that wait; more are refused as busy.
	MaxReads = 16384
)

// ErrOver means that the term ended and the outcome of the request is unknown (L4). Retry on the
// next leader with the same idempotency key.
var ErrOver = errors.New("the leadership ended before the outcome was known")

// Future is the outcome of a proposal.
type Future interface {
	// Wait returns the entry's effects once it is applied to the state that Options.View shows. Any
	// error, including the context's, means that the outcome is unknown.
	Wait(ctx context.Context) (fsm.Applied, error)
}

// Options holds the dependencies of a Driver. All are required unless noted.
type Options struct {
	Machine Config
	Clock   clock.Clock
	// Wall is the wall clock in Unix ns. It is displayed, and suggests which nodes were lost together (S59a).
	Wall func() int64
	// View calls a function with the applied state, which does not change meanwhile.
	View func(func(*fsm.State))
	// Propose appends an encoded entry to the log, in the order of the calls, without waiting for
	// the log to take it.
	Propose func(entry []byte) Future
	// Voters confirms renewals and reads.
	Voters Voters
	// Probe dials addr and reports whether the connection was refused. An accepted connection is
	// held until the peer closes it or ctx ends. No other result counts as a refusal (P2). The
	// Crash is the guardian's report of why the node exited.
	Probe func(ctx context.Context, addr string) (refused bool, x *sup.Crash)
	// HandOver transfers leadership to a server. It returns when the transfer succeeds or fails, or
	// ctx is done.
	HandOver func(ctx context.Context, to sup.NodeName) error
	// CatchUp waits, for a bounded time, until servers have applied an entry.
	CatchUp func(ctx context.Context, index uint64, servers []sup.NodeName)
	// CheckStarts reports for each start whether all its nodes refuse the command. It may be nil.
	CheckStarts func(context.Context, []fsm.Start) (unfit []bool)
	// Selectors holds the program's custom selectors, if any. The Machine's selector settings are
	// derived from it.
	Selectors *sup.Selectors
	Logger    hclog.Logger
}

// Driver runs the Machine of one term and owns its goroutine, timer, streams and probes. Its
// methods are safe for concurrent use; calls made before Run wait for it.
type Driver struct {
	opts Options
	log  hclog.Logger

	// inputs carries events to the loop. Only the loop receives from it.
	inputs chan input
	// wake makes the loop read its queues. Routine renewals do not signal it.
	wake chan struct{}

	termCtx context.Context // canceled when Run ends; all goroutines then exit
	cancel  context.CancelFunc

	// A proposal passes through these channels in order (see the package comment). The Machine has
	// at most MaxInFlight unapplied proposals, so sends on them never block.
	entries chan Propose      // the Machine's proposals, not yet handed to the log
	futures chan pendingEntry // entries that were handed to the log, until they are applied
	applied chan Committed    // read before inputs, because orders and replies wait for these results

	renewals   *Renewals     // the fast path, which the Machine shares
	dueChanged chan struct{} // signaled when renewals.Due changes

	lastID atomic.Uint64 // numbers streams, requests and reads

	// These fields belong to the goroutine of Run. Each reply channel has room for its one reply.
	machine    *Machine
	streams    map[uint64]*outbox                  // the streams that the Machine may send on
	requests   map[uint64]chan<- fsm.Result        // reply channels of unanswered requests
	reads      map[uint64]chan<- uint64            // reply channels of unanswered reads; at most MaxReads
	probes     map[sup.NodeName]context.CancelFunc // cancels the latest probe of each node
	timerFired <-chan struct{}                     // the timer of the latest Wake; nil after it has fired
	stopTimer  func()

	mu     sync.Mutex     // guards closed, additions to tasks, and the fields from outboxes on
	closed bool           // Run is ending, so no task may be added
	tasks  sync.WaitGroup // the goroutines that Run waits for

	selectorSlots chan struct{} // a semaphore for running custom selectors

	// outboxes has every stream that ServeSync is serving. Unlike streams, it lets the fast path
	// send grants without the loop.
	outboxes  map[uint64]*outbox
	leases    map[sup.NodeName]Instant // latest possible end of each node's lease, for LeaseLeft
	queries   map[raft.ServerID]int    // running queryTerm goroutines by voter; at most maxQueries
	confirmed Confirmed                // the newest successful round that the Machine has not seen
	running   bool                     // Run was called
}

// input is an event for the state machine, with the driver's data for replying to it.
type input struct {
	ev     Event
	out    *outbox           // set for StreamUp
	result chan<- fsm.Result // set for Asked
	index  chan<- uint64     // set for ReadAsked
}

// pendingEntry is an entry in flight.
type pendingEntry struct {
	proposal uint64 // the Machine's ID for the entry
	future   Future
}

// NewDriver returns the driver for a term whose Establish entry is applied.
func NewDriver(o Options) *Driver {
	termCtx, cancel := context.WithCancel(context.Background())
	o.Machine.ChecksStarts = o.CheckStarts != nil
	_, o.Machine.local = o.Clock.(*pause.Clock)
	o.Machine.Renewals = NewRenewals()
	o.Machine.HasSelector = func(name string) bool { _, ok := o.Selectors.Get(name); return ok }
	return &Driver{
		opts: o, log: o.Logger, termCtx: termCtx, cancel: cancel, selectorSlots: make(chan struct{}, maxSelectors),
		inputs: make(chan input, maxInputs), wake: make(chan struct{}, 1),
		entries: make(chan Propose, MaxInFlight), futures: make(chan pendingEntry, MaxInFlight),
		applied:  make(chan Committed, MaxInFlight),
		renewals: o.Machine.Renewals, dueChanged: make(chan struct{}, 1), outboxes: map[uint64]*outbox{},
		streams: map[uint64]*outbox{}, requests: map[uint64]chan<- fsm.Result{}, reads: map[uint64]chan<- uint64{},
		probes: map[sup.NodeName]context.CancelFunc{}, stopTimer: func() {}, leases: map[sup.NodeName]Instant{},
		queries: map[raft.ServerID]int{},
	}
}

// Run leads until ctx is done, and then returns nil, or until the machine resigns, and then returns
// the reason; the caller must give up leadership. On return all goroutines have exited, all streams
// are closed, and pending calls fail with ErrOver.
func (d *Driver) Run(ctx context.Context) error {
	if err := d.markRunning(); err != nil {
		return err
	}
	d.goTask(d.submitEntries)
	d.goTask(d.confirmOverdue)
	d.goTask(d.awaitApplied)
	err := d.loop(ctx)
	d.stop()
	return err
}

func (d *Driver) markRunning() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running || d.closed {
		return errors.New("leader: Run was called twice")
	}
	d.running = true
	return nil
}

// stop cancels all of the driver's goroutines and waits for them.
func (d *Driver) stop() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.cancel()
	d.stopTimer()
	d.tasks.Wait()
}

// addTask registers a task that shutdown waits for until tasks.Done. It returns false after shutdown
// has begun.
func (d *Driver) addTask() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.tasks.Add(1)
	}
	return !d.closed
}

// goTask runs f in a goroutine that Run waits for, unless the term has ended.
func (d *Driver) goTask(f func()) {
	if d.addTask() {
		go func() {
			defer d.tasks.Done()
			f()
		}()
	}
}

// loop is the one goroutine that steps the machine.
func (d *Driver) loop(ctx context.Context) error {
	d.opts.View(func(st *fsm.State) { d.machine = New(d.opts.Machine, d.opts.Clock.Now(), st) })
	events := make([]Event, 0, maxStepInputs)
	events = append(events, Tick{})
	for {
		var acts []Action
		d.opts.View(func(st *fsm.State) { acts = d.machine.StepAll(events, d.opts.Clock.Now(), st) })
		for _, a := range acts {
			if err := d.execute(a); err != nil {
				return err
			}
		}
		clear(events) // events can refer to large requests
		events = events[:0]
		select {
		case <-ctx.Done():
			return nil
		case <-d.timerFired:
			d.timerFired = nil
			events = append(events, Tick{})
		case <-d.wake:
		}
		inputs := min(len(d.inputs), maxStepInputs) // counted first, so that Failed follows earlier results
		events = d.takeConfirmed(events)
		for range len(d.applied) {
			events = append(events, <-d.applied)
		}
		for range inputs {
			events = d.appendInput(events, <-d.inputs)
		}
		if len(d.inputs) > 0 {
			signal(d.wake)
		}
	}
}

// signal wakes the receiver of c, which must be buffered, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// appendInput adds an input's event to those of the next step, and keeps its reply channel.
func (d *Driver) appendInput(events []Event, in input) []Event {
	switch ev := in.ev.(type) {
	case StreamUp:
		d.streams[ev.Stream] = in.out
	case StreamDown:
		if out := d.streams[ev.Stream]; out != nil {
			delete(d.streams, ev.Stream)
			out.close()
		}
	case Asked:
		d.requests[ev.ID] = in.result
	case ReadAsked:
		if len(d.reads) >= MaxReads {
			close(in.index) // refused
			return events
		}
		d.reads[ev.ID] = in.index
	}
	return append(events, in.ev)
}

// execute performs an action. It never blocks: entries has capacity for MaxInFlight proposals, and
// each reply channel for its one reply.
func (d *Driver) execute(a Action) error {
	switch a := a.(type) {
	case Propose:
		d.entries <- a
	case Confirm:
		d.startRound(a)
	case Send:
		d.send(a)
	case CloseStream:
		if out := d.streams[a.Stream]; out != nil {
			delete(d.streams, a.Stream)
			out.close()
		}
	case Answer:
		if reply := d.requests[a.ID]; reply != nil {
			delete(d.requests, a.ID)
			reply <- a.Result
		}
	case ReadReady:
		if reply := d.reads[a.ID]; reply != nil {
			delete(d.reads, a.ID)
			reply <- a.Index
		}
	case Probe:
		d.probe(a)
	case Inquiry:
		d.probe(Probe(a))
	case ProbeStop:
		if stop := d.probes[a.Node]; stop != nil {
			delete(d.probes, a.Node)
			stop()
		}
	case CatchUp:
		d.goTask(func() {
			d.opts.CatchUp(d.termCtx, a.Index, a.Servers)
			d.enqueue(input{ev: CaughtUp{Index: a.Index}})
		})
	case CheckStarts:
		d.goTask(func() { d.enqueue(input{ev: StartsChecked{Unfit: d.opts.CheckStarts(d.termCtx, a.Starts)}}) })
	case HandOver:
		d.log.Info("transferring leadership", "to", a.To, "reason", a.Why)
		d.goTask(func() {
			if err := d.opts.HandOver(d.termCtx, a.To); err != nil && d.termCtx.Err() == nil {
				d.log.Warn("leadership transfer failed", "to", a.To, "error", err)
			}
		})
	case Resign:
		return fmt.Errorf("resigned: %s", a.Why)
	case Select:
		d.selectNode(a)
	case Wake:
		d.stopTimer()
		d.timerFired, d.stopTimer = d.opts.Clock.After(a.At)
	}
	return nil
}

// AnnounceResignation tells the state machine that its node is about to leave.
func (d *Driver) AnnounceResignation() { d.enqueue(input{ev: Resigning{}}) }

// SetTime gives the scheduler the time on which the voters agree.
func (d *Driver) SetTime(t TimeAgreed) { d.enqueue(input{ev: t}) }

// enqueue queues an input for the loop. It returns false once the term has ended.
func (d *Driver) enqueue(in input) bool {
	select {
	case <-d.termCtx.Done():
		return false
	default:
	}
	select {
	case d.inputs <- in:
		signal(d.wake)
		return true
	case <-d.termCtx.Done():
		return false
	}
}

// submitEntries encodes the proposed entries and hands them to the log in order.
func (d *Driver) submitEntries() {
	pauses, _ := d.opts.Clock.(*pause.Clock) // nil unless the node is local
	paused := pauses.Meter()
	for {
		var p Propose
		select {
		case <-d.termCtx.Done():
			return
		case p = <-d.entries:
		}
		p.Entry.Wall = d.opts.Wall()
		p.Entry.Paused = int64(paused())
		b, err := fsm.Encode(p.Entry, p.Version)
		if err != nil {
			d.enqueue(input{ev: Failed{Proposal: p.Proposal, Why: err.Error()}})
			return
		}
		select {
		case d.futures <- pendingEntry{p.Proposal, d.opts.Propose(b)}:
		case <-d.termCtx.Done():
			return
		}
	}
}

// confirmOverdue confirms the renewals that a busy Machine leaves waiting (F2).
func (d *Driver) confirmOverdue() {
	var late <-chan struct{}
	release := func() {}
	defer func() { release() }()
	for {
		select {
		case <-d.termCtx.Done():
			return
		case <-d.dueChanged:
			release()
			late, release = d.opts.Clock.After(d.renewals.Due())
			continue
		case <-late:
			late = nil
		}
		if d.renewals.Overdue(d.opts.Clock.Now()) {
			d.startRound(Confirm{})
		}
	}
}

// awaitApplied waits until the machine's proposals are applied, in order.
func (d *Driver) awaitApplied() {
	for {
		select {
		case <-d.termCtx.Done():
			return
		case p := <-d.futures:
			applied, err := p.future.Wait(d.termCtx)
			if err != nil {
				d.enqueue(input{ev: Failed{Proposal: p.proposal, Why: err.Error()}})
				return
			}
			d.applied <- Committed{Proposal: p.proposal, Applied: applied} // has room for all in flight
			signal(d.wake)
		}
	}
}
