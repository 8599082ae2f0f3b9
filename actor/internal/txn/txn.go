// Package txn lets package entity use the transactions of package actor, which are not part of its API.
package txn

import (
	"context"
	"errors"
	"time"

	"github.com/supnode/supnode/internal/actors/alarm"
)

// ErrTooLarge is entity.ErrTooLarge.
var ErrTooLarge = errors.New("the transaction is too large")

// Open makes the incarnation whose init has the context c commit in groups, and returns its [Group]. state is its
// encoded state, and zero that of a key that may be deleted. Package actor sets the function.
var Open func(c context.Context, state, zero []byte) any

// A Handler returns the encoded state that it leaves, and its reply.
type Handler func() (state []byte, reply any, err error)

// A Group runs the transactions of one incarnation. Only its handlers may use it. The type parameters stand for
// actor.AlarmChange and actor.Message.
type Group[Change, Message any] interface {
	// Run runs the handler of a message as a transaction. After an error, that transaction never commits,
	// unless the error is that of a commit.
	Run(messageType string, h Handler) error
	// State returns the encoded state after all transactions that have succeeded.
	State() []byte
	// Commit commits those transactions, and answers their callers.
	Commit() error

	// Change adds a change to the running transaction, or makes that fail.
	Change(ctx context.Context, c Change)
	// Alarm returns the time of an alarm, as the running transaction sees it.
	Alarm(name string) (at time.Time, ok bool)
	// Attempt returns the number of the running attempt to deliver an alarm or a durable message, or 1.
	Attempt() int

	// Bind binds the refs in the value that state points to.
	Bind(state any)
	// Unpack decodes a cast for the incarnation's behavior.
	Unpack(alarm.Message) (Message, error)
}
