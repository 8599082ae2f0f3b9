package actor

import (
	"encoding/json"
	"fmt"
	"reflect"
)

// Behavior is a named kind of actor that supervisors can run as a child. Create one with [New],
// [Func] or [Plain].
type Behavior interface {
	// Name returns the name that child specs refer to.
	Name() string
	// New returns the server for one incarnation.
	New() Server
	// Mailbox returns the mailbox limits.
	Mailbox() Mailbox
}

// Server is one incarnation of a behavior. Its methods are never called concurrently. A panic stops
// the incarnation with reason error and is reported to the caller.
type Server interface {
	// Init initializes the server. c is canceled at the init timeout or when the child is stopped.
	// An error fails the start.
	Init(c *Context, args Args) error
	// HandleCall handles a call. An error is returned to the caller and does not stop the actor.
	HandleCall(c *Context, m Message) (reply any, err error)
	// HandleCast handles a cast. An error crashes the actor, except that an alarm or a durable message is
	// retried instead. ErrUnhandled only counts the cast, unless it is the result of a message to another actor.
	HandleCast(c *Context, m Message) error
	// Terminate is called when the incarnation stops, unless it is killed or Init failed. c is
	// canceled at the shutdown timeout. See [OnTerminate] for when it can save state.
	Terminate(c *Context, reason Reason)
}

// Args are the arguments of a child spec.
type Args []json.RawMessage

// Decode decodes a single argument and rejects unknown fields. Without arguments it leaves into
// unchanged. More than one argument is an error; to accept several, take Args in the init function.
// An init that returns or wraps the error is treated as described at [New].
func (a Args) Decode(into any) error {
	switch len(a) {
	case 0:
		return nil
	case 1:
		if err := decodeStrict(a[0], into); err != nil {
			return &argsError{fmt.Errorf("cannot decode args[0] into %s: %w", reflect.TypeOf(into).Elem(), err), fieldOf(err)}
		}
		return nil
	}
	return &argsError{error: fmt.Errorf("got %d args, expected one of type %s", len(a), reflect.TypeOf(into).Elem())}
}

// Policy determines what happens when a mailbox is full.
type Policy uint8

// Mailbox policies.
const (
	RefuseNew  Policy = iota // the sender gets ErrBusy
	DropOldest               // the oldest waiting cast, except Up and Down, is dropped and counted as lost; a waiting call gets ErrBusy
)

// DefaultMailbox is the default mailbox capacity, in messages.
const DefaultMailbox = 10_000

// Mailbox limits the messages queued for an actor, not counting the batch being handled.
type Mailbox struct {
	Size   int // 0 = DefaultMailbox
	Policy Policy
}

// Plain returns a behavior that dispatches messages itself. server is called once per incarnation.
// Plain panics if the name is invalid or server is nil.
func Plain(name string, server func() Server) Behavior {
	mustBehavior(name, server != nil)
	return &plain{name, server}
}

// mustBehavior panics if the name is invalid or the behavior has no implementation.
func mustBehavior(name string, implemented bool) {
	if why := badName(name); why != "" {
		panic(fmt.Sprintf("actor: invalid behavior name %q: %s", name, why))
	}
	if !implemented {
		panic(fmt.Sprintf("actor: behavior %q is nil", name))
	}
}

type plain struct {
	name   string
	server func() Server
}

func (p *plain) Name() string     { return p.name }
func (p *plain) New() Server      { return p.server() }
func (p *plain) Mailbox() Mailbox { return Mailbox{} }
