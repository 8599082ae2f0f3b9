package courier_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/node/internal/actors/courier"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	add   = actor.DefineCall[int, int]("clerk.add")
	hold  = actor.DefineCall[int, int]("clerk.hold")
	big   = actor.DefineCall[int, string]("clerk.big")
	note  = actor.DefineCast[int]("clerk.note")
	nod   = actor.DefineCast[int]("clerk.nod")
	wall  = actor.DefineCast[string]("clerk.wall")
	notes = actor.DefineCall[struct{}, []int]("clerk.notes")
	knot  = actor.DefineCast[slowValue]("clerk.knot")
)

// slowValue is a message whose decoding blocks until decodeGate allows it.
type slowValue int

var decodeGate chan struct{}

func (k *slowValue) UnmarshalJSON(b []byte) (err error) {
	<-decodeGate
	*(*int)(k), err = strconv.Atoi(string(b))
	return err
}

// fakeDirectory is a fake Directory.
type fakeDirectory struct {
	mu     sync.Mutex // guards what follows
	places map[actor.Key]courier.Place
	moved  chan struct{}

	version atomic.Uint64
}

func (b *fakeDirectory) write(k actor.Key, at courier.Place) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.places[k] = at
	b.version.Add(1)
	close(b.moved)
	b.moved = make(chan struct{})
}

func (b *fakeDirectory) Version() uint64 { return b.version.Load() }

func (b *fakeDirectory) Known(k actor.Key) (courier.Place, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	at, ok := b.places[k]
	return at, ok
}

func (b *fakeDirectory) Ask(_ context.Context, k actor.Key) (courier.Place, error) {
	if at, ok := b.Known(k); ok {
		return at, nil
	}
	return courier.Place{}, actor.ErrGone
}

func (b *fakeDirectory) Find(ctx context.Context, k actor.Key, not actor.Incarnation, woken <-chan struct{}) (courier.Place, bool, error) {
	for {
		b.mu.Lock()
		at, ok := b.places[k]
		moved := b.moved
		b.mu.Unlock()
		if ok && at.Incarnation > not {
			return at, true, nil
		}
		select {
		case <-moved:
		case <-woken:
			return courier.Place{}, false, nil
		case <-ctx.Done():
			return courier.Place{}, false, ctx.Err()
		}
	}
}

func (b *fakeDirectory) Missed(actor.Key, actor.Incarnation) {}

func (b *fakeDirectory) ClosedErr() error { return actor.ErrClosed }

// host is a node with actors and nothing else.
type host struct {
	t             testing.TB
	name          sup.NodeName
	port          *rpc.Port
	courier       *courier.Courier
	system        *actorhost.System
	fakeDirectory *fakeDirectory
	open          atomic.Bool
	began         chan int      // a hold begins
	letGo         chan struct{} // a hold may end
	started       chan actor.Key
	once          sync.Once
}

func newHost(t testing.TB, name sup.NodeName, b *fakeDirectory) *host {
	h := &host{t: t, name: name, fakeDirectory: b, began: make(chan int, 100), letGo: make(chan struct{}), started: make(chan actor.Key, 100)}
	h.open.Store(true)
	var err error
	if h.port, err = rpc.Open(rpc.Config{Node: name, Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	reg := actor.NewRegistry()
	for _, name := range []string{"clerk", "small"} {
		reg.Register(h.behavior(name))
	}
	h.courier = courier.New(courier.Config{Node: name, Port: h.port, Directory: b})
	h.system = actor.NewSystem(actorhost.Options{Node: string(name), Registry: reg, Router: h.courier, Open: h.open.Load, Watch: h})
	h.courier.Use(h.system)
	h.port.OnMessages(h.courier.Serve)
	t.Cleanup(h.close)
	return h
}

type clerk struct {
	sum   int
	notes []int
}

// smallMailbox is the mailbox size of the behavior small.
const smallMailbox = 100

func (h *host) behavior(name string) actor.Behavior {
	w := actor.New(name, func(*actor.Context, struct{}) (*clerk, error) { return &clerk{}, nil })
	if name == "small" {
		w.SetMailbox(actor.Mailbox{Size: smallMailbox})
	}
	actor.OnCall(w, add, func(_ *actor.Context, c *clerk, n int) (int, error) { c.sum += n; return c.sum, nil })
	actor.OnCall(w, hold, func(_ *actor.Context, c *clerk, n int) (int, error) { h.began <- n; <-h.letGo; return n, nil })
	actor.OnCall(w, big, func(_ *actor.Context, c *clerk, n int) (string, error) { return strings.Repeat("x", n), nil })
	actor.OnCast(w, note, func(_ *actor.Context, c *clerk, n int) error { c.notes = append(c.notes, n); return nil })
	actor.OnCast(w, knot, func(_ *actor.Context, c *clerk, n slowValue) error { c.notes = append(c.notes, int(n)); return nil })
	actor.OnCast(w, nod, func(*actor.Context, *clerk, int) error { return nil })
	actor.OnCast(w, wall, func(*actor.Context, *clerk, string) error { return nil })
	actor.OnCall(w, notes, func(_ *actor.Context, c *clerk, _ struct{}) ([]int, error) { return c.notes, nil })
	resultHandlers(w)
	return w
}

func (h *host) close() {
	h.once.Do(func() {
		h.courier.Close()
		h.port.Close()
		h.system.Close()
	})
}

func (h *host) Started(k actor.Key, _ actor.Incarnation) { h.started <- k }
func (h *host) Ended(actor.Exit)                         {}
func (h *host) Unhandled(actor.Key, string)              {}
func (h *host) Hanging(actor.Key, actor.Incarnation)     {}

// run starts an actor on this host and registers it in the directory.
func (h *host) run(id string, inc actor.Incarnation) {
	h.t.Helper()
	k := actor.Key{Supervisor: "s", Child: id}
	behavior := "clerk"
	if id == "small" {
		behavior = id
	}
	if err := h.system.Spawn(actorhost.Spec{Key: k, Incarnation: inc, Behavior: behavior}); err != nil {
		h.t.Fatal(err)
	}
	for k != <-h.started {
	}
	h.fakeDirectory.write(k, courier.Place{Node: h.name, Addr: h.port.Advertise(), Incarnation: inc})
}

func pair(t testing.TB) (a, b *host) {
	shared := &fakeDirectory{places: map[actor.Key]courier.Place{}, moved: make(chan struct{})}
	return newHost(t, "a", shared), newHost(t, "b", shared)
}

func bounded(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// After the lease expires, replies are withheld and the caller gets an unknown outcome.
func TestRule_A2_NoReplyAfterLeaseExpiry(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	failed := make(chan error)
	go func() { _, err := hold.Call(bounded(t), a.system.Ref("s", "w"), 1); failed <- err }()
	<-b.began
	b.open.Store(false)
	close(b.letGo)
	if err := <-failed; !errors.Is(err, actor.ErrOutcomeUnknown) {
		t.Errorf("%v", err)
	}
}

// A broken stream or a lost node gives a call in progress an unknown outcome.
func TestRule_S41_BrokenStreamIsUnknownOutcome(t *testing.T) {
	for name, breaks := range map[string]func(a, b *host){
		"the other node ends":       func(a, b *host) { b.port.Close() },
		"the other node is lost":    func(a, b *host) { a.courier.Drop("b") },
		"this node stops its lines": func(a, b *host) { a.courier.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			b.run("w", 1)
			failed := make(chan error)
			go func() { _, err := hold.Call(bounded(t), a.system.Ref("s", "w"), 1); failed <- err }()
			<-b.began
			go breaks(a, b)
			if err := <-failed; !errors.Is(err, actor.ErrOutcomeUnknown) {
				t.Errorf("%v", err)
			}
			close(b.letGo)
		})
	}
}

// A call follows a child that has moved and runs once.
func TestRule_S40_CallFollowsItsChild(t *testing.T) {
	a, b := pair(t)
	c := newHost(t, "c", a.fakeDirectory)
	b.run("w", 1)
	ref := a.system.Ref("s", "w")
	if n, err := add.Call(bounded(t), ref, 1); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	b.system.Kill(ref.Key(), 1)
	await.True(t, "it is gone", func() bool { return b.system.Stats().Actors == 0 })
	answered := make(chan error)
	go func() {
		n, err := add.Call(bounded(t), ref, 5) // the directory still says b
		if n != 5 {
			err = fmt.Errorf("the answer is %d: %w", n, err)
		}
		answered <- err
	}()
	c.run("w", 2)
	if err := <-answered; err != nil {
		t.Error(err)
	}
	if _, err := add.Call(bounded(t), ref.PinnedTo(1), 1); !errors.Is(err, actor.ErrStale) {
		t.Errorf("previous incarnation: %v", err)
	}
	c.system.Kill(ref.Key(), 2)
	go func() { _, err := add.Call(bounded(t), ref, 5); answered <- err }()
	await.True(t, "it is gone", func() bool { return c.system.Stats().Actors == 0 })
	a.run("w", 3) // the child moves to the caller's node
	if err := <-answered; err != nil {
		t.Error(err)
	}
}

// A cast pinned to a previous incarnation is rejected, even right after casts to the current one.
func TestCastsKnowTheirIncarnation(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	ref := a.system.Ref("s", "w")
	former := ref.PinnedTo(1)
	for range 2 {
		if err := note.Cast(t.Context(), former, 1); err != nil {
			t.Fatal(err)
		}
	}
	b.system.Kill(ref.Key(), 1)
	await.True(t, "it is gone", func() bool { return b.system.Stats().Actors == 0 })
	b.run("w", 2)
	if _, err := add.Call(bounded(t), ref, 1); err != nil {
		t.Fatal(err)
	}
	if err := note.Cast(t.Context(), former, 1); !errors.Is(err, actor.ErrStale) {
		t.Errorf("previous incarnation: %v", err)
	}
}

// One sender's calls and casts arrive in order, at any volume.
func TestRule_S42_PerSenderOrder(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	ref := a.system.Ref("s", "w")
	var want []int
	for i := range 5000 {
		if err := note.Cast(t.Context(), ref, i); err != nil {
			t.Fatal(err)
		}
		want = append(want, i)
		if i%1000 == 500 {
			if got, err := notes.Call(bounded(t), ref, struct{}{}); err != nil || !slices.Equal(got, want) {
				t.Fatalf("after %d: %d, %v", i+1, len(got), err)
			}
		}
	}
	if got, err := notes.Call(bounded(t), ref, struct{}{}); err != nil || !slices.Equal(got, want) {
		t.Fatalf("final count: %d, %v", len(got), err)
	}
	if s := a.courier.Stats(); s.Lost != 0 || s.Sent < 5000 || s.Queued != 0 {
		t.Errorf("%+v", s)
	}
}

// Messages on a peer's previous stream are delivered before those on its new stream.
func TestRule_S42_OrderOutlivesBrokenStream(t *testing.T) {
	decodeGate = make(chan struct{})
	a, b := pair(t)
	free := sync.OnceFunc(func() { close(decodeGate) })
	t.Cleanup(free)
	b.run("w", 1)
	send := func(casts ...actor.Incoming) {
		t.Helper()
		conn, err := a.port.DialMessages(bounded(t), b.port.Advertise(), "b")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.Write(courier.EncodeCasts(actor.Key{Supervisor: "s", Child: "w"}, casts)); err != nil {
			t.Fatal(err)
		}
	}
	delivered := func() []int {
		all, err := notes.Call(bounded(t), b.system.Ref("s", "w"), struct{}{})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	send(actor.Incoming{Type: "clerk.knot", Value: []byte("1")}, actor.Incoming{Type: "clerk.note", Value: []byte("2")})
	await.True(t, "the first stream is served", func() bool { return b.courier.Stats().Received == 1 })
	send(actor.Incoming{Type: "clerk.note", Value: []byte("3")})
	for range 100 {
		time.Sleep(time.Millisecond) // poll interval
		if got := delivered(); len(got) != 0 {
			t.Fatalf("%v arrived while the first message was being decoded, want nothing", got)
		}
	}
	free()
	await.True(t, "all are delivered", func() bool { return len(delivered()) == 3 })
	if got, want := delivered(), []int{1, 2, 3}; !slices.Equal(got, want) {
		t.Errorf("the messages arrived as %v, want %v", got, want)
	}
}

// The queue for a stalled peer is bounded, and casts lost with its stream are counted.
func TestQueuesAreBoundedAndLossesAreCounted(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	ref := a.system.Ref("s", "w")
	var wrong *actor.MessageError
	if _, err := big.Call(bounded(t), ref, courier.MaxValue); !errors.As(err, &wrong) || !wrong.Answer {
		t.Errorf("oversized reply: %v", err)
	}
	text := strings.Repeat("x", 7<<20)
	var err error
	taken := 0
	for ; err == nil && taken < 10_000; taken++ {
		err = wall.Cast(t.Context(), ref, text)
	}
	if !errors.Is(err, actor.ErrBusy) || taken > 2000 {
		t.Errorf("after %d: %v", taken, err)
	}
	if err := wall.Cast(t.Context(), ref, text+text); !errors.As(err, &wrong) || !strings.Contains(err.Error(), "the limit between nodes is 8388608") {
		t.Errorf("oversized request: %v", err)
	}
	b.close()
	await.True(t, "what is sent to a dead node is refused or counted", func() bool {
		err := note.Cast(t.Context(), ref, 1)
		return errors.Is(err, actor.ErrNoNode) && a.courier.Stats().Lost > 0
	})
	short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := add.Call(short, ref, 1); !errors.Is(err, actor.ErrTimeout) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("a call to a dead node: %v", err)
	}
}

// An abandoned call is skipped in the remote mailbox.
func TestAbandonedCallsAreSkipped(t *testing.T) {
	a, b := pair(t)
	b.run("w", 1)
	ref := a.system.Ref("s", "w")
	go hold.Call(bounded(t), ref, 1)
	<-b.began
	for _, give := range []func(context.Context) (context.Context, context.CancelFunc){
		func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, 50*time.Millisecond)
		},
		func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			go func() {
				await.True(t, "the second call is there", func() bool { return b.courier.Stats().Served == 2 })
				cancel()
			}()
			return ctx, cancel
		},
	} {
		ctx, cancel := give(t.Context())
		if _, err := hold.Call(ctx, ref, 2); !errors.Is(err, actor.ErrTimeout) && !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
		cancel()
		await.True(t, "the other node knows", func() bool { return b.courier.Stats().Served == 1 })
	}
	close(b.letGo)
	if n, err := add.Call(bounded(t), ref, 1); n != 1 || err != nil {
		t.Error(n, err)
	}
	if len(b.began) != 0 {
		t.Error("an abandoned call was started")
	}
}
