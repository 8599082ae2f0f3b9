// Package actortest runs a single actor in a test, without a cluster. Each message is handled
// before the function that sends it returns, and messages to other children are recorded. Most tests need
// only these names:
//
//   - [Start] starts an [Actor], which may be an entity. [Secret] and [Key] supply its secrets and its key.
//   - [Call], [Cast] and [Deliver] send it messages, and [Actor.Sent] lists those that it has sent.
//   - [Actor.FireAlarm] or testing/synctest drives a behavior that depends on time.
//   - [Actor.Restart] tests what it saves, and continues after a rollback, such as one after [Actor.FailCommit].
//
// For example:
//
//	a := actortest.Start(t, worker, Args{Size: 3})
//	res, err := actortest.Call(a, Process, Task{ID: "t1"})
//	for _, m := range a.Sent() { … }
package actortest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/actors/keytext"
	"github.com/supnode/supnode/internal/actors/stored"
)

// The identity of the actor under test.
const (
	Supervisor = "test"
	Child      = "actor"
	Node       = "test-node"
)

// Sent is a message that a handler sent to another child.
type Sent struct {
	To    actor.Ref
	Type  string
	Value any
	Call  bool
	// Durable is set for a message of [actor.Send]. It counts as handled at once.
	Durable bool
}

// Actor is the incarnation under test. It is not safe for concurrent use.
type Actor struct {
	t       testing.TB
	system  *actorhost.System
	ref     actor.Ref
	started chan struct{}
	alive   context.Context // canceled when exit is set
	cancel  context.CancelFunc
	exit    actor.Exit
	cluster *Cluster

	// For Restart:
	behavior actor.Behavior
	args     []any
	encode   bool
	restored []byte

	mu      sync.Mutex // guards what follows
	sent    []Sent
	kept    []byte
	alarms  []byte
	handled alarm.Result  // of the last durable message
	written chan struct{} // closed and replaced when alarms is written
	answer  func(Sent) (any, error)
	watched []*watching

	failsCommit bool
}

// Start starts b with args, each encoded as JSON as in a child spec. It fails the test if init
// fails. The actor is stopped when the test ends.
func Start(t testing.TB, b actor.Behavior, args ...any) *Actor {
	t.Helper()
	return started(t, b)(begin(t, b, actorhost.Options{}, saved{}, args))
}

// Secret supplies a secret for [actor.Context.Secret]. Pass it among the args of Start, Far, Resume or
// Init; the behavior does not receive it as an argument.
func Secret(name, value string) any { return secret{name, value} }

type secret struct{ name, value string }

// Key gives the actor the ID of an entity with this key, in place of [Child]. Pass it like a [Secret].
func Key(text string) any { return key(text) }

type key string

// Far is like Start, but encodes all messages and replies as if they crossed nodes.
func Far(t testing.TB, b actor.Behavior, args ...any) *Actor {
	t.Helper()
	return started(t, b)(begin(t, b, actorhost.Options{Encode: true}, saved{}, args))
}

// started fails the test if init failed.
func started(t testing.TB, b actor.Behavior) func(*Actor, error) *Actor {
	return func(a *Actor, err error) *Actor {
		t.Helper()
		if err != nil {
			t.Fatalf("init of behavior %q failed: %s", b.Name(), err)
		}
		return a
	}
}

// Resume is like Start, but passes state to the actor as its checkpoint.
func Resume(t testing.TB, b actor.Behavior, state any, args ...any) *Actor {
	t.Helper()
	raw, err := json.Marshal(state)
	if err != nil {
		t.Fatalf("cannot encode the state as JSON: %s", err)
	}
	return started(t, b)(begin(t, b, actorhost.Options{}, saved{state: stored.Wrap(state, raw)}, args))
}

// Init is like Start, but returns the error if init fails.
func Init(t testing.TB, b actor.Behavior, args ...any) (*Actor, error) {
	t.Helper()
	return begin(t, b, actorhost.Options{}, saved{}, args)
}

// saved is what an actor starts from.
type saved struct{ state, alarms []byte }

func begin(t testing.TB, b actor.Behavior, o actorhost.Options, from saved, args []any) (*Actor, error) {
	t.Helper()
	a := &Actor{t: t, started: make(chan struct{}), written: make(chan struct{}), cluster: &Cluster{}}
	a.alive, a.cancel = context.WithCancel(context.Background())
	a.behavior, a.args, a.encode, a.restored, a.alarms = b, args, o.Encode, from.state, from.alarms
	registry := actor.NewRegistry()
	registry.Register(watched{b})
	o.Node, o.Registry, o.Watch, o.Router, o.Keep, o.CallTimeout = Node, registry, watch{a}, router{a}, a.keep, -1
	o.Cluster, o.Monitor, o.Observe, o.KeepAlarms = a.cluster, a.monitor, a.observe, a.keepAlarms
	a.system = actor.NewSystem(o)
	a.cluster.system = a.system
	t.Cleanup(a.system.Close)
	a.ref = a.system.Ref(Supervisor, Child)
	spec := actorhost.Spec{Incarnation: 1, Behavior: b.Name(), State: from.state, Alarms: from.alarms}
	for i, v := range args {
		if k, ok := v.(key); ok {
			a.ref = a.system.Ref(Supervisor, string(keytext.ID(string(k))))
			continue
		}
		if s, ok := v.(secret); ok {
			if spec.Secrets == nil {
				spec.Secrets = map[string][]byte{}
			}
			spec.Secrets[s.name] = []byte(s.value)
			continue
		}
		raw, err := json.Marshal(v)
		if err == nil {
			err = stored.VerifyArgument(raw, v)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot encode args[%d] as JSON: %w", i, err)
		}
		spec.Args = append(spec.Args, raw)
	}
	spec.Key = a.ref.Key()
	if err := a.system.Spawn(spec); err != nil {
		return nil, err
	}
	if err := a.awaitInit(); err != nil {
		return nil, err
	}
	return a, nil
}

// awaitInit returns the result of init. An actor that has started may already have exited too.
func (a *Actor) awaitInit() error {
	select {
	case <-a.started:
	case <-a.alive.Done():
	}
	select {
	case <-a.started:
		return nil
	default:
		return errors.New(a.exit.Detail)
	}
}

// Ref returns the ref of the actor under test.
func (a *Actor) Ref() actor.Ref { return a.ref }

// Call calls the actor and returns its reply. If the call stops the actor, Call waits for the exit.
func Call[Q, R any](a *Actor, m actor.CallMessage[Q, R], q Q) (R, error) {
	a.t.Helper()
	r, err := m.Call(a.alive, a.ref, q)
	a.settle(1)
	return r, err
}

// Cast sends a cast and waits until it is handled. If it stops the actor, Cast waits for the exit.
func Cast[Q any](a *Actor, m actor.CastMessage[Q], q Q) error {
	a.t.Helper()
	if err := m.Cast(context.Background(), a.ref, q); err != nil {
		return err
	}
	a.settle(2)
	return nil
}

// settled is a no-op call used as a mailbox barrier.
var settled = actor.DefineCall[struct{}, struct{}]("actortest.settled")

// settle waits for the queued messages. Each extra round also covers what they sent to Self.
func (a *Actor) settle(times int) {
	for range times {
		settled.Call(a.alive, a.ref, struct{}{})
	}
	a.awaitDeliveries()
}

// Sent returns the messages sent to other children since the previous call, in order. Messages that
// the actor sends to itself are handled rather than recorded.
func (a *Actor) Sent() []Sent {
	a.mu.Lock()
	defer a.mu.Unlock()
	sent := a.sent
	a.sent = nil
	return sent
}

// Kept decodes the actor's latest checkpoint into state. It reports false if there is none.
func (a *Actor) Kept(state any) bool {
	a.t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.kept == nil {
		return false
	}
	encoded, _ := stored.Unwrap(a.kept)
	if err := json.Unmarshal(encoded, state); err != nil {
		a.t.Fatalf("cannot decode the checkpoint into %T: %s", state, err)
	}
	return true
}

func (a *Actor) keep(_ context.Context, _ actor.Key, _ actor.Incarnation, _ uint64, state []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.takeFailure() {
		return errCommit
	}
	a.kept = state
	return nil
}

// FailCommit makes the actor's next commit fail without effect, as if the cluster had not answered. The actor then
// exits, unless it has only changed an alarm, and [Actor.Restart] continues from what it had saved.
func (a *Actor) FailCommit() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failsCommit = true
}

var errCommit = errors.New("the test has made the commit fail")

// takeFailure reports whether this commit fails. mu is held.
func (a *Actor) takeFailure() bool {
	fails := a.failsCommit
	a.failsCommit = false
	return fails
}

// Answer sets the function that replies to the actor's outgoing calls. f must return the reply type
// that the caller expects. By default calls fail with actor.ErrNoNode.
func (a *Actor) Answer(f func(Sent) (any, error)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answer = f
}

// Stop stops the actor gracefully and returns its exit.
func (a *Actor) Stop() actor.Exit {
	a.system.Stop(a.ref.Key(), 1, -1)
	<-a.alive.Done()
	return a.exit
}

// Exit returns the actor's exit, or false if it is still running.
func (a *Actor) Exit() (actor.Exit, bool) {
	if a.alive.Err() == nil {
		return actor.Exit{}, false
	}
	return a.exit, true
}

// watched wraps the behavior under test to handle the settled barrier.
type watched struct{ actor.Behavior }

func (w watched) New() actor.Server { return &server{w.Behavior.New()} }

type server struct{ actor.Server }

func (s *server) HandleCall(c *actor.Context, m actor.Message) (any, error) {
	if m.Type() == settled.Name() {
		return struct{}{}, nil
	}
	return s.Server.HandleCall(c, m)
}

type watch struct{ a *Actor }

func (w watch) Started(actor.Key, actor.Incarnation) { close(w.a.started) }

func (w watch) Ended(e actor.Exit) {
	w.a.exit = e
	w.a.cancel()
}

func (w watch) Unhandled(actor.Key, string) {}

func (w watch) Hanging(k actor.Key, _ actor.Incarnation) {
	w.a.t.Logf("%s is hung: its code has not returned", k)
}

// router records outgoing messages.
type router struct{ a *Actor }

func (r router) Cast(_ context.Context, to actor.Ref, m actor.Message) error {
	if to.Key() == r.a.ref.Key() {
		return actor.ErrHere
	}
	r.a.mu.Lock()
	defer r.a.mu.Unlock()
	r.a.sent = append(r.a.sent, Sent{To: to, Type: m.Type(), Value: m.Value})
	return nil
}

func (r router) Call(ctx context.Context, to actor.Ref, m actor.Message, _ []actorhost.Hop, reply any) error {
	if to.Key() == r.a.ref.Key() { // the actor has exited and will not restart
		<-ctx.Done()
		return ctx.Err()
	}
	if d, ok := m.Value.(interface{ Open() (actor.Message, error) }); ok {
		return r.deliver(to, d.Open)
	}
	s := Sent{To: to, Type: m.Type(), Value: m.Value, Call: true}
	r.a.mu.Lock()
	r.a.sent = append(r.a.sent, s)
	answer := r.a.answer
	r.a.mu.Unlock()
	if answer == nil {
		return actor.ErrNoNode
	}
	v, err := answer(s)
	if err != nil {
		return err
	}
	into := reflect.ValueOf(reply).Elem()
	if v == nil {
		into.SetZero()
		return nil
	}
	if t := reflect.TypeOf(v); !t.AssignableTo(into.Type()) {
		return fmt.Errorf("the test replied to %s with type %s, expected %s", m.Type(), t, into.Type())
	}
	into.Set(reflect.ValueOf(v))
	return nil
}

// deliver records a durable message.
func (r router) deliver(to actor.Ref, open func() (actor.Message, error)) error {
	m, err := open()
	if err != nil {
		r.a.t.Errorf("cannot decode a durable message to %s: %s", to, err)
		return err
	}
	r.a.mu.Lock()
	defer r.a.mu.Unlock()
	r.a.sent = append(r.a.sent, Sent{To: to, Type: m.Type(), Value: m.Value, Durable: true})
	return nil
}
