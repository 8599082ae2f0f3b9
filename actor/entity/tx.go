package entity

import (
	"context"
	"log/slog"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/internal/txn"
	"github.com/supnode/supnode/internal/actors/keytext"
	"github.com/supnode/supnode/supervisor"
)

// ErrTooLarge fails a transaction whose state, alarms and new messages together exceed actor.MaxCheckpoint.
var ErrTooLarge = actor.RegisterError("entity.too_large", txn.ErrTooLarge)

// A Tx is the transaction of one handler. It is not safe for concurrent use, and its methods panic once the handler has
// returned. A change that is invalid, such as a message that cannot be encoded, makes the transaction fail.
type Tx[S any] struct {
	// State is the handler's own copy of the state. It is saved if the handler returns nil.
	State S

	handle
}

// handle is the part of a Tx that does not depend on its type. It is zero after the handler.
type handle struct {
	ctx   *actor.Context
	group group
}

func (tx *handle) live() *handle {
	if tx.ctx == nil {
		panic("entity: a transaction was used after its handler had returned")
	}
	return tx
}

// Key returns the text that was passed to [Kind.Ref], or the ID of a fixed child.
func (tx *Tx[S]) Key() string {
	return keytext.Text(supervisor.ChildID(tx.live().ctx.Self().Key().Child))
}

// Ref returns a ref to any child. For an entity, pass the transaction to [Kind.Ref] instead.
func (tx *Tx[S]) Ref(s supervisor.Name, id supervisor.ChildID) actor.Ref {
	return tx.live().ctx.Ref(string(s), string(id))
}

// Send sends the cast m as a durable message when the transaction commits. It changes the state of an entity exactly
// once. The messages from one entity to another arrive in order.
func (tx *Tx[S]) Send(to actor.Ref, m actor.Message) { tx.change(actor.Send(to, m)) }

// SetAlarm schedules the cast m to this entity when the transaction commits, and replaces an alarm with the same name.
// The alarm starts a key that is idle.
func (tx *Tx[S]) SetAlarm(name string, at time.Time, m actor.Message) {
	tx.change(actor.SetAlarm(name, at, m))
}

// CancelAlarm removes an alarm, if it exists, when the transaction commits.
func (tx *Tx[S]) CancelAlarm(name string) { tx.change(actor.CancelAlarm(name)) }

func (tx *handle) change(c actor.AlarmChange) { tx.live().group.Change(tx.ctx, c) }

// Alarm returns the time of a pending alarm, with the changes of this transaction. The handler of an alarm does not see
// that alarm.
func (tx *Tx[S]) Alarm(name string) (at time.Time, ok bool) { return tx.live().group.Alarm(name) }

// Now returns the time that alarms follow.
func (tx *Tx[S]) Now() time.Time { return tx.live().ctx.Now() }

// Attempt returns the number of this attempt to deliver an alarm or a durable message, and 1 in other handlers. It also
// counts attempts that reached no handler. To give up, do the work first, and return nil if it fails and the number is
// high.
func (tx *Tx[S]) Attempt() int { return tx.live().group.Attempt() }

// MessageID returns the ID of the durable message that is being handled, or "" in any other handler. It is the same in
// every attempt, so it can be the idempotency key of a request to another system.
func (tx *Tx[S]) MessageID() string { return tx.live().ctx.MessageID() }

// Context returns the context for calls, casts and other I/O, which a failure of the transaction does not undo. It
// first commits the transactions of earlier handlers, so that this one cannot reveal a change that may be lost. If that
// fails, the context is canceled and the transaction fails.
//
// The key handles no other message meanwhile, so send long work to another key, which sends back its result.
func (tx *Tx[S]) Context() context.Context {
	if err := tx.live().group.Commit(); err != nil {
		ctx, cancel := context.WithCancelCause(tx.ctx)
		cancel(err)
		return ctx
	}
	return tx.ctx
}

// Logger returns the node's logger, with attributes that name the entity.
func (tx *Tx[S]) Logger() *slog.Logger { return tx.live().ctx.Logger() }

// Secret returns a secret of the child's spec; see actor.Context.Secret.
func (tx *Tx[S]) Secret(name string) (value []byte, ok bool) { return tx.live().ctx.Secret(name) }
