package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/testenv/testcluster"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.CollectLessOften()
	machine.KeepTempDirsInMemory() // a stalled disk changes the leader, and can end a lease
	testcluster.Strict{Lease: machine.Lease, Abortable: await.Abortable}.Enforce()
	goleak.VerifyTestMain(m)
}

type none = struct{}

var (
	errRegistered = actor.RegisterError("conformance.registered", errors.New("registered"))
	handlerErrors = []error{errRegistered, context.DeadlineExceeded, context.Canceled, actor.ErrGone, actor.ErrTimeout}

	self    = actor.DefineCall[none, actor.Ref]("self") // pinned
	record  = actor.DefineCast[int]("record")
	add     = actor.DefineCall[int, int]("add") // checkpointed in Terminate
	echo    = actor.DefineCall[values, values]("echo")
	fail    = actor.DefineCall[int, none]("fail") // with handlerErrors[i]
	crash   = actor.DefineCall[none, none]("crash")
	quit    = actor.DefineCall[none, none]("quit")
	ignore  = actor.DefineCall[none, none]("ignore")       // never replies
	relay   = actor.DefineCall[[]actor.Ref, none]("relay") // along the list
	monitor = actor.DefineCall[actor.Ref, none]("monitor")
	watch   = actor.DefineCall[actor.Ref, none]("watch")
	remove  = actor.DefineCall[none, int]("remove")     // deletes the child and replies with its sum
	pass    = actor.DefineCall[actor.Ref, none]("pass") // sends record durably
	unknown = actor.DefineCall[none, none]("unknown")
)

// api is what nodes and clients have in common.
type api interface {
	actor.Cluster
	WaitReady(context.Context, int) error
	Drain(context.Context, sup.NodeName) (sup.NodeInfo, error)
	Undrain(context.Context, sup.NodeName) error
	Checkpoint(context.Context, sup.Ref) ([]byte, bool, error)
	PutCheckpoint(context.Context, sup.Ref, []byte) error
	LastEvent(context.Context) (uint64, error)
}

// origin is a place that requests come from.
type origin struct {
	api
	name string
	node sup.NodeName // where its observers run
}

// home is the node on which the children under test start.
const home = "n2"

type fixture struct {
	*supnodetest.Cluster
	ctx     context.Context
	origins []origin

	mu      sync.Mutex
	journal map[actor.Key][]string // the casts and notifications that each child handled
}

func newFixture(t *testing.T) *fixture {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*supnodetest.Patience)
	t.Cleanup(cancel)
	f := &fixture{ctx: ctx, journal: map[actor.Key][]string{}}
	f.Cluster = supnodetest.Start(t, 3, supnodetest.Agents(1), supnodetest.Behaviors(f.behavior()),
		supnodetest.Config(func(c *node.Config) { c.EncodeMessages = false }))
	f.origins = []origin{{f.Node(home), "local", home}, {f.Node("n1"), "server", "n1"}, {f.Node("a1"), "agent", "a1"}, {f.Client("n3"), "client", "n3"}}
	return f
}

func (f *fixture) note(c *actor.Context, format string, args ...any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := c.Self().Key()
	f.journal[k] = append(f.journal[k], fmt.Sprintf(format, args...))
	return nil
}

func (f *fixture) handled(by actor.Ref) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.journal[by.Key()])
}

type args struct {
	Idle time.Duration
	Fail bool
	Call actor.Ref // in init, asking it to call back
}

func (f *fixture) behavior() actor.Behavior {
	b := actor.New("probe", func(c *actor.Context, a args) (sum *int, err error) {
		sum = new(int)
		c.Restored(sum)
		c.PassivateAfter(a.Idle)
		if a.Fail {
			return nil, errors.New("requested failure")
		}
		if !a.Call.IsZero() {
			_, err = relay.Call(c, a.Call, []actor.Ref{c.Self()})
		}
		return sum, err
	})
	actor.OnTerminate(b, func(c *actor.Context, sum *int, _ actor.Reason) {
		if err := c.Checkpoint(sum); err != nil && !errors.Is(err, actor.ErrStale) { // it has deleted itself
			f.note(c, "checkpoint: %v", err)
		}
	})
	actor.OnCall(b, self, func(c *actor.Context, _ *int, _ none) (actor.Ref, error) {
		return c.Self().PinnedTo(c.Incarnation()), nil
	})
	actor.OnCall(b, add, func(_ *actor.Context, sum *int, n int) (int, error) { *sum += n; return *sum, nil })
	actor.OnCall(b, echo, func(_ *actor.Context, _ *int, v values) (values, error) { return v, nil })
	actor.OnCall(b, remove, func(c *actor.Context, sum *int, _ none) (int, error) { return *sum, c.Delete() })
	onCall(b, pass, func(c *actor.Context, to actor.Ref) error { return c.CheckpointWith(0, actor.Send(to, record.With(9))) })
	onCall(b, fail, func(_ *actor.Context, i int) error { return fmt.Errorf("wrapped: %w", handlerErrors[i]) })
	onCall(b, crash, func(*actor.Context, none) error { panic("boom") })
	onCall(b, quit, func(c *actor.Context, _ none) error { c.Stop(nil); return nil })
	onCall(b, ignore, func(c *actor.Context, _ none) error {
		actor.Later[none](c)
		return nil
	})
	onCall(b, monitor, func(c *actor.Context, r actor.Ref) error { c.Monitor(r); return nil })
	onCall(b, watch, func(c *actor.Context, r actor.Ref) error { c.Watch(r); return nil })
	onCall(b, relay, func(c *actor.Context, path []actor.Ref) (err error) {
		if len(path) > 0 {
			_, err = relay.Call(c, path[0], path[1:])
		}
		return err
	})
	actor.OnCast(b, record, func(c *actor.Context, _ *int, n int) error { return f.note(c, "%d", n) })
	actor.OnCast(b, actor.Up, func(c *actor.Context, _ *int, r actor.Ref) error { return f.note(c, "up %d", r.Incarnation()) })
	actor.OnCast(b, actor.Down, func(c *actor.Context, _ *int, e actor.Exit) error {
		return f.note(c, "down %d %s %.20s", e.Incarnation, e.Reason, e.Detail)
	})
	return b
}

func onCall[Q any](b *actor.Typed[*int], m actor.CallMessage[Q, none], h func(*actor.Context, Q) error) {
	actor.OnCall(b, m, func(c *actor.Context, _ *int, q Q) (none, error) { return none{}, h(c, q) })
}

// probe returns the spec of a child that prefers the home node.
func probe(id sup.ChildID) sup.ChildSpec {
	return sup.ChildSpec{
		ID: id, Behavior: "probe", ShutdownTimeout: new(sup.Of(time.Minute)),
		Selector: &sup.Selector{Kind: sup.SelectNode, Node: home, Fallback: sup.SelectLeastLoaded},
	}
}

// must returns a function that yields v, or fails the test.
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		ok(t, err)
		return v
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func errOf[T any](_ T, err error) error { return err }

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got error %v, want %v", err, want)
	}
}

func as[E error](t *testing.T, err error) E {
	t.Helper()
	e, found := errors.AsType[E](err)
	if !found {
		t.Fatalf("got error %v, want a %T", err, e)
	}
	return e
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if g, w := fmt.Sprint(got), fmt.Sprint(want); g != w {
		t.Errorf("got %.500s (%d bytes), want %.500s (%d bytes)", g, len(g), w, len(w))
	}
}
