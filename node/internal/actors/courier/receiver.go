package courier

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// A receiver stops reading when maxAnswers replies or MaxQueuedBytes are waiting to be sent.
	maxAnswers = MaxServed
	// oldStreamTimeout is how long a superseded stream may take to finish.
	oldStreamTimeout = time.Second
)

// receiver serves one incoming stream.
type receiver struct {
	c          *Courier
	peer       sup.NodeName
	conn       stream
	kick       chan struct{} // wakes the writer
	room       chan struct{} // wakes the reader when the queue has space
	writerDone chan struct{} // closed when the writer has ended
	over       chan struct{} // closed when nothing more is read

	// Owned by the reader:
	children     []*child // by their numbers
	types        []*kind
	age          time.Duration
	trace        string // of the next message
	casting      *child // has buffered casts that are not in its mailbox yet
	last         bool   // the current frame is the last of its batch
	reservations map[actor.Key]*reservation
	inlineState

	mu     sync.Mutex // guards what follows
	out    []byte     // frames waiting to be written
	spare  []byte     // replaces out during a write
	waits  int        // answers in out
	writes bool       // a write is in progress
	broken bool       // a write has failed
	calls  map[uint64]actorhost.Delivered
	rooms  []*child // children with a pending window update
}

// kind is a message type registered on the stream.
type kind struct {
	name  string
	casts *actorhost.Type
}

// child is a local recipient registered on the stream.
type child struct {
	*actorhost.Room

	inlineAfter time.Time // calls are not run inline before this time
	due, asked  bool      // a window update is pending, and was requested; guarded by receiver.mu
}

// Serve delivers the messages of a stream, in order, until the stream ends.
func (c *Courier) Serve(conn *rpc.MessageConn) {
	newReceiver(c, conn.Peer(), conn).serve()
}

func newReceiver(c *Courier, peer sup.NodeName, conn stream) *receiver {
	in := &receiver{c: c, peer: peer, conn: conn, kick: make(chan struct{}, 1),
		room: make(chan struct{}, 1), writerDone: make(chan struct{}),
		over: make(chan struct{}), calls: map[uint64]actorhost.Delivered{}, reservations: map[actor.Key]*reservation{}}
	in.timer = time.AfterFunc(longTurn, in.watchdog)
	in.timer.Stop()
	return in
}

func (in *receiver) serve() {
	stop := context.AfterFunc(in.c.ctx, in.conn.Close)
	quit := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() { in.write(quit) })
	in.follow()
	go in.read() // not awaited: an inline handler may never return
	<-in.over
	stop()
	in.conn.Close()
	close(quit)
	writer.Wait()
	in.giveUp()
}

// read handles frames until the stream ends or another goroutine takes over.
func (in *receiver) read() {
	for {
		all, err := in.conn.Next()
		for len(all) > 0 && err == nil {
			var b []byte
			b, all = rpc.CutParcel(all)
			in.last = len(all) == 0
			err = in.handleFrame(b)
		}
		if err = errors.Join(err, in.post()); err != nil {
			in.next.Start()
			in.leave()
			return
		}
		if !in.next.None() && !in.turn() {
			return
		}
	}
}

// follow waits for the peer's previous stream, which may still hold earlier messages (S42).
func (in *receiver) follow() {
	in.c.mu.Lock()
	old := in.c.receivers[in.peer]
	in.c.receivers[in.peer] = in
	in.c.mu.Unlock()
	if old == nil {
		return
	}
	select {
	case <-old.over:
	case <-time.After(oldStreamTimeout): // the peer's end of it was lost
		old.conn.Close()
		<-old.over
	}
}

// leave marks the end of reading.
func (in *receiver) leave() {
	for _, res := range in.reservations {
		res.release()
	}
	close(in.over)
	in.c.mu.Lock()
	defer in.c.mu.Unlock()
	if in.c.receivers[in.peer] == in {
		delete(in.c.receivers, in.peer)
	}
}

// giveUp abandons all outstanding calls.
func (in *receiver) giveUp() {
	in.mu.Lock()
	calls := in.calls
	in.calls = nil
	in.mu.Unlock()
	for _, d := range calls {
		in.c.giveUp(d)
	}
}

// giveUp abandons an incoming call.
func (c *Courier) giveUp(d actorhost.Delivered) {
	if d.GiveUp() {
		c.served.Add(-1)
	}
}

// awaitRoom waits for space in the reply queue. It reports false if the writer has stopped.
func (in *receiver) awaitRoom() bool {
	for {
		in.mu.Lock()
		full := in.waits >= maxAnswers || len(in.out) >= MaxQueuedBytes
		in.mu.Unlock()
		if !full {
			return true
		}
		select {
		case <-in.room:
		case <-in.writerDone:
			return false
		}
	}
}

// handleFrame processes one frame from the peer.
func (in *receiver) handleFrame(b []byte) error {
	p := frame{b: b}
	switch p.byte() {
	case frameCast:
		child, typ, inc := p.uint(), p.uint(), actor.Incarnation(p.uint())
		wire, json := p.value()
		if p.bad || child >= uint64(len(in.children)) || typ >= uint64(len(in.types)) {
			return errFrame
		}
		in.c.received.Add(1)
		in.types[typ].casts.Trace, in.trace = in.trace, ""
		return in.cast(in.children[child], in.types[typ], inc, wire, json)
	case frameCall:
		var m request
		p.request(true, &m)
		if p.bad || m.child >= uint64(len(in.children)) || m.typ >= uint64(len(in.types)) {
			return errFrame
		}
		in.c.received.Add(1)
		m.trace, in.trace = in.trace, ""
		return in.call(&m)
	case frameTrace:
		in.trace, p.b = string(p.b), nil
	case frameChild:
		k := p.key()
		x := &child{}
		x.Room = in.c.system.Room(k, func() { in.sendWindow(x, false) })
		in.children = append(in.children, x)
	case frameType:
		in.types = append(in.types, &kind{string(p.b), actor.TypeOf(string(p.b))})
		p.b = nil
	case frameReset:
		in.children, in.types = nil, nil
	case frameAge:
		in.age = p.age()
	case frameCancel:
		id := p.uint()
		in.mu.Lock()
		d, known := in.calls[id]
		delete(in.calls, id)
		in.mu.Unlock()
		if known {
			in.c.giveUp(d)
		}
	case frameReserve:
		i := p.uint()
		if p.end() != nil || i >= uint64(len(in.children)) {
			return errFrame
		}
		return in.reserve(in.children[i])
	case frameRelease:
		if k, inc := p.key(), p.uint(); p.end() == nil {
			return in.release(k, actor.Incarnation(inc))
		}
	case frameWindowRequest:
		if i := p.uint(); i < uint64(len(in.children)) {
			in.sendWindow(in.children[i], true)
		}
	default:
		return errFrame
	}
	if len(in.children)+len(in.types) > 2*maxNames {
		return errFrame
	}
	return p.end()
}

// cast queues a cast, or counts it as lost.
func (in *receiver) cast(x *child, typ *kind, inc actor.Incarnation, wire, json []byte) error {
	if in.casting != x {
		if err := in.post(); err != nil {
			return err
		}
		in.casting = x
	}
	err := x.Cast(inc, typ.casts, wire, json)
	if err == nil || errors.Is(err, actor.ErrUnhandled) { // which the System counts
		return nil
	}
	return in.lose(x, 1, err)
}

// post moves buffered casts to their mailbox.
func (in *receiver) post() error {
	x := in.casting
	if x == nil {
		return nil
	}
	in.casting = nil
	if n := x.Post(); n > 0 {
		return in.lose(x, n, actor.ErrGone)
	}
	return nil
}

// lose counts casts that reach no mailbox.
func (in *receiver) lose(x *child, n int, why error) error {
	if errors.Is(why, actor.ErrGone) {
		if !in.awaitRoom() {
			return errWriterDone
		}
		in.mu.Lock()
		in.queueFrame(func(b []byte) []byte { return appendKey(append(b, frameMissed), x.Ref().Key()) })
		in.mu.Unlock()
	}
	in.c.lost.Add(uint64(n))
	in.c.log.Debug("dropped casts from another node", "peer", string(in.peer), "supervisor", x.Ref().Key().Supervisor,
		"child", x.Ref().Key().Child, "casts", n, "error", why)
	return nil
}

var errWriterDone = errors.New("the peer no longer accepts replies")

// call queues a call. Its reply arrives through Answered.
func (in *receiver) call(m *request) error {
	if err := in.post(); err != nil { // earlier casts go first (S42)
		return err
	}
	if !in.awaitRoom() {
		return errWriterDone
	}
	if in.c.served.Add(1) > MaxServed {
		in.c.served.Add(-1)
		in.answer(answer{id: m.id, verdict: rpc.VerdictBusy})
		return nil
	}
	var deadline time.Time
	now, x := time.Now(), in.children[m.child]
	if m.left > 0 {
		deadline = now.Add(m.left - in.age)
	}
	d, turn, err := in.c.system.DeliverFor(in, m.id, deadline, x.Ref().PinnedTo(m.inc),
		actor.Incoming{Type: in.types[m.typ].name, Wire: m.wire, Value: m.json, Chain: m.chain, Trace: m.trace})
	if err != nil {
		in.c.served.Add(-1)
		in.answer(answered(m.id, value{}, err))
		return nil
	}
	in.mu.Lock()
	if d.Pending() {
		in.calls[m.id] = d
	}
	alone := in.last && len(in.calls) == 1
	in.mu.Unlock()
	if alone && now.After(x.inlineAfter) {
		in.next, in.of = turn, x
	} else {
		turn.Start()
	}
	return nil
}

// Answered implements actor.Asker.
func (in *receiver) Answered(id uint64, b []byte, asJSON bool, err error) {
	in.c.served.Add(-1)
	v := value{wire: b}
	if asJSON {
		v = value{json: b}
	}
	in.answer(answered(id, v, err))
}

func (in *receiver) answer(a answer) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.calls, a.id)
	in.waits++
	in.out = appendFrame(in.out, a.appendTo)
	in.flush(len(in.calls) == 0)
}

// sendWindow schedules a window update. asked means that the sender is waiting for it.
func (in *receiver) sendWindow(x *child, asked bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	x.asked = x.asked || asked
	if !x.due {
		x.due = true
		in.rooms = append(in.rooms, x)
	}
	poll.Notify(in.kick)
}
