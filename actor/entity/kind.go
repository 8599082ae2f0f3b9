package entity

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/internal/txn"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/actors/argcheck"
	"github.com/supnode/supnode/internal/actors/keytext"
	"github.com/supnode/supnode/supervisor"
)

// defaultIdleTimeout is the IdleTimeout of a new Kind.
const defaultIdleTimeout = 5 * time.Minute

// A Kind is a behavior that has one entity with a state S for each key. Create it with [New], and set its fields and
// handlers before you register it.
type Kind[S any] struct {
	// Supervisor is the simple_one_for_one supervisor of the keys. By default, it has the name of the kind.
	Supervisor supervisor.Name
	// IdleTimeout is how long a key runs without a message: five minutes by default, and forever if it is zero.
	// An entity that is a fixed child stays running.
	IdleTimeout time.Duration

	argsHolder
	behavior *actor.Typed[group]
	codec    codec
	casts    map[string]bool // the types that have a handler
}

// argsHolder hides the embedded field through which a node checks arguments.
type argsHolder = argcheck.Holder

type group = txn.Group[actor.AlarmChange, actor.Message]

// New returns a kind whose keys begin with the zero value of S. It panics if the name is invalid, or if S is a pointer
// or has an unexported field, which JSON would drop.
func New[S any](name string) *Kind[S] {
	codec, err := newCodec(reflect.TypeFor[S]())
	if err != nil {
		panic(fmt.Sprintf("entity: invalid state of %q: %s", name, err))
	}
	k := &Kind[S]{Supervisor: supervisor.Name(name), IdleTimeout: defaultIdleTimeout, codec: codec, casts: map[string]bool{}}
	k.behavior = actor.New(name, func(c *actor.Context, _ struct{}) (group, error) {
		c.PassivateAfter(k.IdleTimeout)
		return codec.open(c)
	})
	k.argsHolder = argcheck.NewHolder(func(args []json.RawMessage) error { return argcheck.Check(k.behavior, args) })
	actor.OnCall(k.behavior, sendToSelf, func(c *actor.Context, g group, m alarm.Message) (struct{}, error) {
		if !k.casts[m.Type] {
			return struct{}{}, fmt.Errorf("%w: it has no handler for the cast %.128q", actor.ErrUnhandled, m.Type)
		}
		return struct{}{}, queueForSelf(c, g, m)
	})
	return k
}

// OnCall sets the handler of a call. It panics if the message type already has one.
func (k *Kind[S]) OnCall[Q, R any](m actor.CallMessage[Q, R], h func(tx *Tx[S], q Q) (R, error)) {
	mustImplement(m.Name(), h != nil)
	actor.OnCall(k.behavior, m, func(c *actor.Context, g group, q Q) (reply R, err error) {
		tx := &Tx[S]{handle: handle{c, g}}
		err = k.codec.transact(&tx.handle, m.Name(), &tx.State, func() (_ any, err error) {
			reply, err = h(tx, q)
			return reply, err
		})
		return reply, err
	})
}

// OnCast sets the handler of a cast, which also arrives as an alarm or a durable message. It panics if the message type
// already has one.
func (k *Kind[S]) OnCast[Q any](m actor.CastMessage[Q], h func(tx *Tx[S], q Q) error) {
	mustImplement(m.Name(), h != nil)
	actor.OnCast(k.behavior, m, func(c *actor.Context, g group, q Q) error {
		tx := &Tx[S]{handle: handle{c, g}}
		return k.codec.transact(&tx.handle, m.Name(), &tx.State, func() (any, error) { return nil, h(tx, q) })
	})
	k.casts[m.Name()] = true
}

func mustImplement(messageType string, implemented bool) {
	if !implemented {
		panic(fmt.Sprintf("entity: the handler for %q is nil", messageType))
	}
}

// Ensure starts the supervisor of the keys, unless it is running. It places each key on the least loaded node.
func (k *Kind[S]) Ensure(ctx context.Context, c supervisor.Cluster) (*supervisor.Handle, error) {
	return supervisor.Ensure(ctx, c, supervisor.Options{
		Name: k.Supervisor, Strategy: supervisor.SimpleOneForOne, Selector: supervisor.LeastLoaded,
		ChildTemplate: &supervisor.ChildSpec{Behavior: k.Name()},
	})
}

// Ref returns a ref whose messages create the key if it is missing. from is a node, a client, a [Tx] or an
// *actor.Context.
//
// A key is a valid child ID or any text of up to 93 bytes. Messages to a longer text fail.
func (k *Kind[S]) Ref[N, C ~string](from interface{ Ref(N, C) actor.Ref }, key string) actor.Ref {
	return from.Ref(N(k.Supervisor), C(keytext.ID(key))).OrStart()
}

// Name implements actor.Behavior.
func (k *Kind[S]) Name() string { return k.behavior.Name() }

// New implements actor.Behavior.
func (k *Kind[S]) New() actor.Server { return k.behavior.New() }

// Mailbox implements actor.Behavior.
func (k *Kind[S]) Mailbox() actor.Mailbox { return k.behavior.Mailbox() }
