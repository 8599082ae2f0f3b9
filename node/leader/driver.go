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
	"github.com/supnode/supnode/node/clock"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxInputs bounds the state machine's input queue. It exceeds the limit on nodes, because every
	// agent may answer the orders of one entry at the same time.
	maxInputs = 16384
	// maxTurn bounds the queued inputs of one turn, so that Apply is not kept waiting.
	maxTurn = 256
	// MaxReads bounds the reads that wait; more are refused as busy.
	MaxReads = 16384
)

// ErrOver means that the term ended and the outcome of the request is unknown (L4). Retry on the
// next leader with the same idempotency key.
var ErrOver = errors.New("the leadership ended before the outcome was known")

// Future is the outcome of a proposal.
type Future interface {
	// Committed waits for the entry's commit and returns its term. The entry may be applied much
	// later. Any error means that the outcome is unknown.
	Committed(ctx context.Context) (term uint64, err error)
	// Wait returns the entry's effects once it is applied to the state that Options.View shows. Any
	// error, including the context's, means that the outcome is unknown.
	Wait(ctx context.Context) (fsm.Applied, error)
}

// Options holds the dependencies of a Driver. All are required unless noted.
type Options struct {
	Machine Config
	Clock   clock.Clock
	// Wall is the wall clock in Unix ns, for display only.
	Wall func() int64
	// View calls a function with the applied state, which does not change meanwhile.
	View func(func(*fsm.State))
	// Deprecated: Transfer is never called; the node detects a stalled log.
	Transfer func(ctx context.Context) error
	// Propose appends an encoded entry to the log, in the order of the calls, without waiting for the log to take it.
	Propose func(entry []byte) Future
	// Voters may be nil, in which case entries confirm all renewals and reads.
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
	o   Options
	log hclog.Logger
	in  chan input
	// wake makes the loop read its queues. Routine renewals do not signal it.
	wake chan struct{}

	life   context.Context // ends with Run
	cancel context.CancelFunc

	entries   chan Propose   // proposed, not yet handed to the log; MaxInFlight have room
	ticks     chan Propose   // for overdue renewals
	futures   chan pending   // handed to the log
	committed chan pending   // the Machine's committed entries, until they are applied
	applied   chan Committed // read before the input queue, because orders and replies wait for them
	renewals  *Renewals
	asked     chan struct{} // signaled when renewals.Due changes

	serial atomic.Uint64 // numbers streams, requests and reads

	// These fields belong to the goroutine of Run.
	machine *Machine
	streams map[uint64]*outbox
	asks    map[uint64]chan<- fsm.Result
	reads   map[uint64]chan<- uint64
	probes  map[sup.NodeName]context.CancelFunc
	rang    <-chan struct{}
	unwake  func()

	mu     sync.Mutex // guards closed, tasks' growth, and the fields from lanes on
	closed bool
	tasks  sync.WaitGroup

	selecting chan struct{}      // a semaphore for running custom selectors
	lanes     map[uint64]*outbox // of all streams
	leases    map[sup.NodeName]Instant
	queries   map[raft.ServerID]int // running, by voter
	confirmed Confirmed             // not yet passed to the Machine
	running   bool
}

// input is an event for the state machine, with the driver's data for replying to it.
type input struct {
	ev     Event
	out    *outbox           // of StreamUp
	result chan<- fsm.Result // of Asked
	index  chan<- uint64     // of ReadAsked
}

// pending is an in-flight entry and the renewals that its commit grants.
type pending struct {
	proposal uint64 // 0 = the driver's own
	future   Future
	renewals Batch
}

// NewDriver returns the driver for a term whose Establish entry is applied.
func NewDriver(o Options) *Driver {
	life, cancel := context.WithCancel(context.Background())
	o.Machine.ChecksStarts = o.CheckStarts != nil
	o.Machine.Rounds = o.Voters != nil
	o.Machine.Renewals = NewRenewals()
	o.Machine.HasSelector = func(name string) bool { _, ok := o.Selectors.Get(name); return ok }
	return &Driver{
		o: o, log: o.Logger, life: life, cancel: cancel, selecting: make(chan struct{}, maxSelectors),
		in: make(chan input, maxInputs), wake: make(chan struct{}, 1),
		entries: make(chan Propose, MaxInFlight), ticks: make(chan Propose), futures: make(chan pending, MaxInFlight),
		committed: make(chan pending, MaxInFlight), applied: make(chan Committed, MaxInFlight),
		renewals: o.Machine.Renewals, asked: make(chan struct{}, 1), lanes: map[uint64]*outbox{},
		streams: map[uint64]*outbox{}, asks: map[uint64]chan<- fsm.Result{}, reads: map[uint64]chan<- uint64{},
		probes: map[sup.NodeName]context.CancelFunc{}, unwake: func() {}, leases: map[sup.NodeName]Instant{},
		queries: map[raft.ServerID]int{},
	}
}

// Run leads until ctx is done, and then returns nil, or until the machine resigns, and then returns
// the reason; the caller must give up leadership. On return all goroutines have exited, all streams
// are closed, and pending calls fail with ErrOver.
func (d *Driver) Run(ctx context.Context) error {
	if err := d.begin(); err != nil {
		return err
	}
	d.task(d.propose)
	d.task(d.confirmOverdue)
	d.task(d.await)
	d.task(d.awaitApplied)
	err := d.loop(ctx)
	d.end()
	return err
}

func (d *Driver) begin() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running || d.closed {
		return errors.New("leader: Run was called twice")
	}
	d.running = true
	return nil
}

// end stops everything and waits for it.
func (d *Driver) end() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.cancel()
	d.unwake()
	d.tasks.Wait()
}

// enter registers a task that shutdown waits for until tasks.Done. It returns false after shutdown
// has begun.
func (d *Driver) enter() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.tasks.Add(1)
	}
	return !d.closed
}

// task runs f in a goroutine that Run waits for, unless the term has ended.
func (d *Driver) task(f func()) {
	if d.enter() {
		go func() {
			defer d.tasks.Done()
			f()
		}()
	}
}

// loop is the one goroutine that steps the machine.
func (d *Driver) loop(ctx context.Context) error {
	d.o.View(func(st *fsm.State) { d.machine = New(d.o.Machine, d.o.Clock.Now(), st) })
	turn := make([]Event, 0, maxTurn)
	turn = append(turn, Tick{})
	for {
		var acts []Action
		d.o.View(func(st *fsm.State) { acts = d.machine.StepAll(turn, d.o.Clock.Now(), st) })
		for _, a := range acts {
			if err := d.execute(a); err != nil {
				return err
			}
		}
		clear(turn) // events can refer to large requests
		turn = turn[:0]
		select {
		case <-ctx.Done():
			return nil
		case <-d.rang:
			d.rang = nil
			turn = append(turn, Tick{})
		case <-d.wake:
		}
		inputs := min(len(d.in), maxTurn) // counted first, so that Failed follows earlier results
		turn = d.takeConfirmed(turn)
		for range len(d.applied) {
			turn = append(turn, <-d.applied)
		}
		for range inputs {
			turn = d.accept(turn, <-d.in)
		}
		if len(d.in) > 0 {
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

// accept adds an input's event to a turn, and keeps its reply channel.
func (d *Driver) accept(turn []Event, in input) []Event {
	switch ev := in.ev.(type) {
	case StreamUp:
		d.streams[ev.Stream] = in.out
	case StreamDown:
		if out := d.streams[ev.Stream]; out != nil {
			delete(d.streams, ev.Stream)
			out.close()
		}
	case Asked:
		d.asks[ev.ID] = in.result
	case ReadAsked:
		if len(d.reads) >= MaxReads {
			close(in.index) // refused
			return turn
		}
		d.reads[ev.ID] = in.index
	}
	return append(turn, in.ev)
}

// execute performs an action. It never blocks: entries has capacity for MaxInFlight proposals, and
// each reply channel for its one reply.
func (d *Driver) execute(a Action) error {
	switch a := a.(type) {
	case Propose:
		d.entries <- a
	case Confirm:
		d.confirm(a)
	case Send:
		d.send(a)
	case CloseStream:
		if out := d.streams[a.Stream]; out != nil {
			delete(d.streams, a.Stream)
			out.close()
		}
	case Answer:
		if reply := d.asks[a.ID]; reply != nil {
			delete(d.asks, a.ID)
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
		d.task(func() {
			d.o.CatchUp(d.life, a.Index, a.Servers)
			d.put(input{ev: CaughtUp{Index: a.Index}})
		})
	case CheckStarts:
		d.task(func() { d.put(input{ev: StartsChecked{Unfit: d.o.CheckStarts(d.life, a.Starts)}}) })
	case HandOver:
		d.log.Info("transferring leadership", "to", a.To, "reason", a.Why)
		d.task(func() {
			if err := d.o.HandOver(d.life, a.To); err != nil && d.life.Err() == nil {
				d.log.Warn("leadership transfer failed", "to", a.To, "error", err)
			}
		})
	case Resign:
		return fmt.Errorf("resigned: %s", a.Why)
	case Select:
		d.selectNode(a)
	case Wake:
		d.unwake()
		d.rang, d.unwake = d.o.Clock.After(a.At)
	}
	return nil
}

// AnnounceResignation tells the state machine that its node is about to leave.
func (d *Driver) AnnounceResignation() { d.put(input{ev: Resigning{}}) }

// SetTime gives the scheduler the time on which the voters agree.
func (d *Driver) SetTime(t TimeAgreed) { d.put(input{ev: t}) }

// put queues an input for the loop. It returns false once the term has ended.
func (d *Driver) put(in input) bool {
	select {
	case <-d.life.Done():
		return false
	default:
	}
	select {
	case d.in <- in:
		signal(d.wake)
		return true
	case <-d.life.Done():
		return false
	}
}

// propose encodes entries and appends them in order.
func (d *Driver) propose() {
	for {
		var p Propose
		select {
		case <-d.life.Done():
			return
		case p = <-d.entries:
		case p = <-d.ticks:
		}
		p.Entry.Wall = d.o.Wall()
		renewals := d.renewals.Attach(&p.Entry)
		b, err := fsm.Encode(p.Entry, p.Version)
		if err != nil {
			d.put(input{ev: Failed{Proposal: p.Proposal, Why: err.Error()}})
			return
		}
		select {
		case d.futures <- pending{p.Proposal, d.o.Propose(b), renewals}:
		case <-d.life.Done():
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
		case <-d.life.Done():
			return
		case <-d.asked:
			release()
			late, release = d.o.Clock.After(d.renewals.Due())
			continue
		case <-late:
			late = nil
		}
		switch a := d.renewals.Overdue(d.o.Clock.Now()).(type) {
		case Confirm:
			d.confirm(a)
		case Propose:
			select {
			case d.ticks <- a:
			case <-d.life.Done():
			}
		}
	}
}

// await waits for proposals to commit, in order, and grants their attached renewals.
func (d *Driver) await() {
	for {
		select {
		case <-d.life.Done():
			return
		case p := <-d.futures:
			term, err := p.future.Committed(d.life)
			d.grant(d.renewals.Settle(p.renewals, term, err, d.o.Clock.Now()))
			if err != nil {
				d.put(input{ev: Failed{Proposal: p.proposal, Why: err.Error()}})
				return
			}
			if p.proposal != 0 {
				d.committed <- p
			}
		}
	}
}

// awaitApplied waits until the machine's proposals are applied, in order.
func (d *Driver) awaitApplied() {
	for {
		select {
		case <-d.life.Done():
			return
		case p := <-d.committed:
			applied, err := p.future.Wait(d.life)
			if err != nil {
				d.put(input{ev: Failed{Proposal: p.proposal, Why: err.Error()}})
				return
			}
			d.applied <- Committed{Proposal: p.proposal, Applied: applied} // has room for all in flight
			signal(d.wake)
		}
	}
}
