package actor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/supnode/supnode/actor/internal/keyed"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/host/pause"
)

// DefaultCallTimeout applies to calls whose context has no deadline.
const DefaultCallTimeout = 5 * time.Second

// Options configures a System.
//
// Deprecated: Applications run actors with package node, and test them with package actortest.
type Options struct {
	Node     string
	Registry *Registry
	// Watch, if set, is notified of every start and exit. Its methods must not block.
	Watch Watch
	// Open, if set, reports whether the node holds its lease. It is called concurrently, before
	// each dispatch and each reply. If it returns false, the incarnation is killed.
	Open func() bool
	// Router sends messages to children on other nodes. If nil, calls wait for a local start.
	Router Router
	// Monitor calls notify once when a remote incarnation exits or is found not to be running, unless
	// canceled first. If nil, remote children are reported as Gone.
	Monitor func(child Ref, notify func(Exit)) (cancel func())
	// Observe reports every start and exit of a child, in order, until canceled. The callbacks may
	// block. If nil, Context.Watch reports nothing.
	Observe func(child Key, up func(Incarnation), down func(Exit)) (cancel func())
	// Passivate asks the cluster to stop an idle incarnation. If nil, actors never passivate.
	Passivate func(ctx context.Context, k Key, inc Incarnation) error
	// Logger backs Context.Logger. The default is slog.Default().
	Logger *slog.Logger
	// Keep durably stores a checkpoint. The highest seq wins. It returns ErrStale if the
	// incarnation has been replaced. If nil, checkpoints are unsupported.
	Keep func(ctx context.Context, k Key, inc Incarnation, seq uint64, state []byte) error
	// KeepAlarms is like Keep, but stores alarms. If nil, alarms are unsupported.
	KeepAlarms func(context.Context, AlarmWrite) error
	// Queues reports whether the cluster queues durable messages, and passes them to [System.Offer]. Until
	// it does, or if Queues is nil, each sender delivers its own, as checkpoints before format 6 and
	// package actortest need.
	Queues func(context.Context) (bool, error)
	// Rollbacks reports whether the cluster honors Exit.RolledBack. If nil, it does.
	Rollbacks func() bool
	// SendOnce sends a wire-encoded message whose context has an idempotency key, and returns the reply
	// to a call. If nil, such messages are sent like others.
	SendOnce func(ctx context.Context, key string, to Key, in Incoming, cast bool) (reply []byte, err error)
	// Cluster backs Context.Cluster. It may be nil.
	Cluster Cluster
	// External marks the System of a client. Its refs use its Router even inside actors of another
	// System, which may belong to a different cluster.
	External bool
	// Now is the wall clock of alarms. The default is time.Now.
	Now func() time.Time
	// Pauses, if set, is the clock of a local node. Timeouts then do not count the pauses of its process.
	Pauses *pause.Clock
	// Encode makes local messages and replies go through the wire encoding, for tests.
	Encode bool
	// CallTimeout applies to calls without a deadline. 0 means DefaultCallTimeout, and a negative
	// value means no timeout.
	CallTimeout time.Duration
}

// Watch observes incarnations.
//
// Deprecated: Only the runtime of a node needs this type.
type Watch interface {
	// Started is called after init returns and before the first message is handled.
	Started(Key, Incarnation)
	// Ended is called when an incarnation has stopped completely.
	Ended(Exit)
	// Unhandled is called for a cast that has no handler.
	Unhandled(Key, string)
	// Hanging is called if an incarnation still runs HangAfter after it should have stopped.
	Hanging(Key, Incarnation)
}

// HangAfter is how long code may run after a kill or init timeout before it is reported as hung.
const HangAfter = time.Second

// Router sends messages to other nodes. It must preserve the order of messages from one goroutine
// to one incarnation, and deliver each call at most once.
//
// Deprecated: Only the runtime of a node needs this type.
type Router interface {
	// Cast queues a message for the child's node. It may return ErrBusy, ErrGone, ErrNoNode,
	// ErrStale, ErrNotActor or ErrHere.
	Cast(ctx context.Context, to Ref, m Message) error
	// Call waits for the child to run, sends m and decodes the result into reply. It returns
	// ErrHere if the child now runs locally; see System.Woken. chain must be passed to Deliver.
	Call(ctx context.Context, to Ref, m Message, chain []Hop, reply any) error
}

// Timekeeper is a Router that enforces timeouts itself, which saves a timer per call.
//
// Deprecated: Only the runtime of a node needs this type.
type Timekeeper interface {
	// CallWithin is like Call, but returns ErrTimeout shortly after limit.
	CallWithin(ctx context.Context, limit time.Duration, to Ref, m Message, chain []Hop, reply any) error
}

// Spec describes an incarnation to start.
//
// Deprecated: Applications run actors with package node, and test them with package actortest.
type Spec struct {
	Key         Key
	Incarnation Incarnation
	Behavior    string
	Args        Args
	State       []byte            // checkpoint to restore, or nil
	Secrets     map[string][]byte // see Context.Secret
	Alarms      []byte            // from the last AlarmWrite, or nil
	InitTimeout time.Duration     // 0 = none
	// ShutdownTimeout applies when the actor stops itself, rounded up to 100 ms. 0 means
	// DefaultTerminate, and a negative value means no timeout.
	ShutdownTimeout time.Duration
	// MayEnd is set if an exit can remove the child, as for a transient one. See [Send].
	MayEnd bool
	// ScheduledAt is zero unless the incarnation is a run of a scheduled child.
	ScheduledAt time.Time
}

// Stats holds a System's counters.
//
// Deprecated: Only the runtime of a node needs this type.
type Stats struct {
	Actors    int
	Busy      uint64 // messages refused because a mailbox was full
	Lost      uint64 // casts that were queued and never handled
	Unhandled uint64 // casts without a handler

	AlarmFailures uint64 // failed attempts to deliver alarms and durable messages
}

// Hang describes an incarnation whose code still runs after it should have stopped.
//
// Deprecated: Only the runtime of a node needs this type.
type Hang struct {
	Key         Key
	Incarnation Incarnation
	For         time.Duration
}

// System runs the actors of one node.
//
// Deprecated: Applications run actors with package node, and test them with package actortest.
type System struct {
	kept atomic.Uint64 // checkpoint sequence number
	o    Options
	// pauses measures the default timeout of calls, and those of init and shutdown. Only a local node has one.
	pauses *pause.Clock

	calls                 calls
	buffers               buffers
	workers               workers
	busy, lost, noHandler atomic.Uint64
	alarmFailures         atomic.Uint64
	cleanups              sync.WaitGroup

	mu        sync.RWMutex               // guards what follows
	cells     keyed.Table[Key, cell]     // incarnations that have not exited
	weakSlots map[Key]weak.Pointer[slot] // slots that only refs point to
	wakes     map[*slot]*wake            // waiters for empty slots
	behaviors map[string]*behaviorInfo
	closed    bool
	empty     chan struct{} // closed when closed and no cell is left

	monitors map[*cell]map[*monitor]struct{} // monitors of local incarnations
}

// slot links refs to the local incarnation of a child. It lives as long as a ref or cell uses it.
type slot struct {
	sys  *System
	key  Key
	cell atomic.Pointer[cell]
}

// NewSystem returns an empty System.
func NewSystem(o Options) *System {
	o.Registry = cmp.Or(o.Registry, NewRegistry())
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Now == nil {
		o.Now = time.Now
	}
	o.CallTimeout = cmp.Or(o.CallTimeout, DefaultCallTimeout)
	return &System{o: o, pauses: o.Pauses, calls: calls{pauses: o.Pauses},
		cells:     keyed.NewTable(func(c *cell) Key { return c.slot.key }),
		weakSlots: map[Key]weak.Pointer[slot]{}, wakes: map[*slot]*wake{},
		buffers: newBuffers(), behaviors: map[string]*behaviorInfo{}, empty: make(chan struct{}),
		monitors: map[*cell]map[*monitor]struct{}{}}
}

// Ref returns a ref to a local or remote child.
func (s *System) Ref(supervisor, child string) Ref {
	k := Key{Supervisor: supervisor, Child: child}
	return s.slot(k).ref(0)
}

// Bind makes a ref usable outside of actors, and comparable with == to other refs of this node.
func (s *System) Bind(r Ref) Ref {
	if r.IsZero() {
		return r
	}
	bound := s.slot(r.Key()).ref(r.Incarnation())
	if r.Starts() {
		return bound.OrStart()
	}
	return bound
}

// Spawn starts an incarnation asynchronously; Watch.Started or Watch.Ended follows. Spawning the
// current incarnation again does nothing. Spawn fails while another incarnation of the child
// exists. The caller must not respawn an incarnation that has exited.
func (s *System) Spawn(sp Spec) error {
	b, ok := s.o.Registry.Get(sp.Behavior)
	if !ok {
		return fmt.Errorf("behavior %q is not registered on this node", sp.Behavior)
	}
	pending, err := alarm.Decode(sp.Alarms)
	if err != nil {
		return fmt.Errorf("cannot decode the alarms of %s: %w", sp.Key, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.cells.Get(sp.Key); old != nil {
		switch {
		case old.inc == sp.Incarnation:
			return nil
		case old.inc > sp.Incarnation:
			return ErrStale
		}
		return fmt.Errorf("incarnation %d of %s has not exited", old.inc, sp.Key)
	}
	if s.closed {
		return ErrClosed
	}
	c := &cell{inc: sp.Incarnation, behavior: s.behaviorInfo(b), busy: true, mayEnd: sp.MayEnd, grace: graceOf(sp.ShutdownTimeout)}
	c.ctx.cell = c
	if w, ok := s.weakSlots[sp.Key]; ok {
		c.slot = w.Value()
	}
	if c.slot == nil {
		c.slot = &slot{sys: s, key: sp.Key}
	}
	if sp.State != nil || sp.Secrets != nil {
		c.more = &cellExtra{saved: sp.State, unread: sp.State != nil, secrets: sp.Secrets}
	}
	if !sp.ScheduledAt.IsZero() {
		c.extra().scheduledAt = new(sp.ScheduledAt)
	}
	if len(pending) > 0 {
		st := c.store()
		st.pending = pending
		st.rearm()
	}
	s.cells.Add(c)
	go c.begin(b, sp.Args, sp.InitTimeout)
	return nil
}

// behaviorInfo returns the shared data of a behavior. mu is held.
func (s *System) behaviorInfo(b Behavior) *behaviorInfo {
	x := s.behaviors[b.Name()]
	if x == nil {
		x = newBehaviorInfo(b)
		s.behaviors[b.Name()] = x
	}
	return x
}

// Stop stops an incarnation gracefully and kills it after timeout (0: immediately, negative:
// never). Unknown incarnations are ignored. If Stop is called twice, the earlier deadline applies.
func (s *System) Stop(k Key, inc Incarnation, timeout time.Duration) {
	if c := s.find(k, inc); c != nil {
		c.stop(timeout)
	}
}

// Kill cancels an incarnation's context and stops delivering its messages. Watch.Ended follows when
// its code has returned. Unknown incarnations are ignored.
func (s *System) Kill(k Key, inc Incarnation) {
	if c := s.find(k, inc); c != nil {
		c.kill(Exit{Reason: Killed, Detail: "killed"})
	}
}

// KillAll kills all incarnations, with why as the detail and the cause of their exits.
func (s *System) KillAll(why string) {
	for _, c := range s.allCells() {
		c.kill(killedFor(why))
	}
}

func (s *System) allCells() []*cell {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := make([]*cell, 0, s.cells.Len())
	s.cells.All(func(c *cell) { all = append(all, c) })
	return all
}

// Close kills all incarnations and waits for their code to return.
func (s *System) Close() {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		for _, w := range s.wakes {
			close(w.ch)
		}
		clear(s.wakes)
		if s.cells.Len() == 0 {
			close(s.empty)
		}
	}
	s.mu.Unlock()
	s.KillAll("node is shutting down")
	<-s.empty
	s.awaitCleanups()
	s.workers.close()
}

// Open reports whether the node holds its lease. Replies must not leave the node without one.
func (s *System) Open() bool { return s.o.Open == nil || s.o.Open() }

// Stats returns the counters.
func (s *System) Stats() Stats {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return Stats{Actors: s.cells.Len(), Busy: s.busy.Load(), Lost: s.lost.Load(), Unhandled: s.noHandler.Load(),
		AlarmFailures: s.alarmFailures.Load()}
}

// Hanging lists, in no particular order, the incarnations that have hung for the given duration.
func (s *System) Hanging(atLeast time.Duration) (all []Hang) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.cells.All(func(c *cell) {
		c.mu.Lock()
		if m := c.more; m != nil && !m.killed.IsZero() && time.Since(m.killed) >= atLeast {
			all = append(all, Hang{c.slot.key, c.inc, time.Since(m.killed)})
		}
		c.mu.Unlock()
	})
	return all
}

func (s *System) find(k Key, inc Incarnation) *cell {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if c := s.cells.Get(k); c != nil && c.inc == inc {
		return c
	}
	return nil
}

// slot returns the unique slot of a key, creating it if necessary.
func (s *System) slot(k Key) *slot {
	s.mu.RLock()
	sl := s.known(k)
	s.mu.RUnlock()
	if sl != nil {
		return sl
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if sl := s.known(k); sl != nil {
		return sl
	}
	sl = &slot{sys: s, key: k}
	s.holdWeakly(sl)
	return sl
}

// known returns the slot of a key, or nil. mu is held.
func (s *System) known(k Key) *slot {
	if c := s.cells.Get(k); c != nil {
		return c.slot
	}
	if w, ok := s.weakSlots[k]; ok {
		return w.Value()
	}
	return nil
}

// holdWeakly indexes a slot without keeping it alive. mu is held.
func (s *System) holdWeakly(sl *slot) {
	if w, ok := s.weakSlots[sl.key]; ok && w.Value() == sl {
		return
	}
	s.weakSlots[sl.key] = weak.Make(sl)
	runtime.AddCleanup(sl, s.forget, sl.key)
}

func (s *System) forget(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w, ok := s.weakSlots[k]; ok && w.Value() == nil {
		delete(s.weakSlots, k)
	}
}

// publish makes an incarnation reachable and notifies Watch. No message is handled until it
// returns.
func (s *System) publish(c *cell) {
	s.mu.Lock()
	c.mu.Lock()
	if c.is(running) { // it may have been stopped in the meantime
		c.slot.cell.Store(c)
		if w := s.wakes[c.slot]; w != nil {
			close(w.ch)
			delete(s.wakes, c.slot)
		}
	}
	c.mu.Unlock()
	s.mu.Unlock()
	if s.o.Watch != nil {
		s.o.Watch.Started(c.slot.key, c.inc)
	}
}

// ended removes an incarnation and notifies its monitors and Watch.
func (s *System) ended(c *cell, e Exit) {
	s.mu.Lock()
	s.cells.Drop(c)
	s.holdWeakly(c.slot)
	last := s.closed && s.cells.Len() == 0
	monitors := s.monitors[c]
	delete(s.monitors, c)
	s.mu.Unlock()
	for m := range monitors {
		m.notify(e)
	}
	if s.o.Watch != nil {
		s.o.Watch.Ended(e)
	}
	if last {
		close(s.empty)
	}
}

func (s *System) unhandled(c *cell, typ string) {
	s.noHandler.Add(1)
	if s.o.Watch != nil {
		s.o.Watch.Unhandled(c.slot.key, typ)
	}
}

// drop accounts for a message that no handler will see.
func (s *System) drop(e envelope, why error) {
	if e.call != nil {
		e.call.refuse(why)
		return
	}
	if e.def == timed.def {
		e.Value.(*timer).dropped()
		return
	}
	s.lost.Add(1)
}

func (s *System) dropAll(es []envelope) {
	for _, e := range es {
		s.drop(e, errUndelivered)
	}
}
