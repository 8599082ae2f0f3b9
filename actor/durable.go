package actor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/alarm"
	"github.com/supnode/supnode/supervisor"
)

// deliveryTimeout bounds one attempt to deliver a durable message.
const deliveryTimeout = 30 * time.Second

// Send returns the change that sends the cast m to an actor as a durable message. It commits with the
// sender's state, so either both are saved or neither is:
//
//	a.Balance -= amount
//	return c.CheckpointWith(a, actor.Send(to, Credit.With(amount)))
//
// If that fails, the sender crashes and restarts from whatever was committed, so that its memory never
// holds a change without its message.
//
// The message is delivered, with the retries of an alarm, until the recipient's handler returns nil. It
// can arrive more than once; see [Inbox]. The messages from one actor to another arrive in order. Until
// then they are listed with the sender's alarms, and share the size limit of its checkpoint.
//
// Only a running or passive sender delivers its messages, and they are deleted with it. A sender must
// therefore be a permanent child. It can end with [Context.Delete], which refuses to lose a message.
func Send(to Ref, m Message) AlarmChange { return AlarmChange{to: &to, message: &m} }

// MessageID returns the ID of the durable message that is being handled, or "" in any other handler. It
// is unique in the cluster, and the same in every attempt.
func (c *Context) MessageID() string {
	s := c.cell.store()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.receiving.id
}

// An Inbox recognizes durable messages that arrive again. Make it a field of the checkpointed state. It
// has one entry of about 50 bytes per sender, and its zero value is ready to use.
//
//	if !a.Inbox.Accept(c) {
//		return nil
//	}
//	a.Balance += amount
//	return c.Checkpoint(a)
type Inbox map[string]string

// Accept reports whether the message that is being handled is new, and records it. The record is taken
// back if the handler returns an error before its next checkpoint. If the actor crashes before that
// checkpoint, Terminate cannot save the state. A message that is not durable is always new.
func (in *Inbox) Accept(c *Context) bool {
	s := c.cell.store()
	s.mu.Lock()
	defer s.mu.Unlock()
	name, sender, durable := strings.Cut(s.receiving.id, "@")
	if !durable {
		return true
	}
	last := (*in)[sender]
	if name <= last {
		return false
	}
	if *in == nil {
		*in = Inbox{}
	}
	(*in)[sender] = name
	s.receiving.undo = func() { (*in)[sender] = last }
	return true
}

// receipt describes the durable message that is being handled.
type receipt struct {
	id   string
	undo func() // reverts an Inbox.Accept that is not committed; may be nil
}

// delivery is a durable message in transit.
type delivery struct {
	ID      string // NAME@SENDER
	Message alarm.Message
}

// deliver is the call that carries a durable message. Its reply is the acknowledgment.
var deliver = DefineCall[delivery, struct{}]("actor.deliver")

// Open returns the message that d carries, for package actortest.
func (d delivery) Open() (m Message, err error) {
	if m.def = defined(d.Message.Type, false); m.def == nil {
		return m, fmt.Errorf("the cast %q is not defined, or is defined with several types", d.Message.Type)
	}
	m.Value, err = m.def.unpack(d.Message)
	return m, err
}

// newMessage returns the next durable message. Incarnations increase even if a key is deleted and
// created again, so the names of one sender's messages always do. mu is held.
func (s *store) newMessage(to Ref, m Message) (*alarm.Alarm, error) {
	if k := supervisor.KeyOf(to.Key()); k.Supervisor == "" || !k.Child.Valid() && !k.Child.IsMember() || to.Incarnation() != 0 {
		return nil, errors.New("the ref must have a valid child ID and must not be pinned")
	}
	if s.cell.mayEnd {
		return nil, errors.New("the sender must be a permanent child without a schedule, or its exit could lose the message")
	}
	packed, err := pack(m)
	s.sent++
	name := fmt.Sprintf("%014x%010x", uint64(s.cell.inc), s.sent)
	return &alarm.Alarm{Name: name, At: s.cell.ctx.Now().UTC(), To: to, Message: packed}, err
}

// send makes one attempt to deliver a durable message, in the background. The size of a checkpoint
// bounds the number of recipients. mu is held.
func (s *store) send(a *alarm.Alarm) {
	c := s.cell
	if c.ending() {
		return // the next incarnation sends it
	}
	if s.sending == nil {
		s.sending = map[Key]bool{}
	}
	s.sending[a.To.Key()] = true
	c.startBackground(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
		defer cancel()
		// A ref of a client would be bound to its connection, which the next incarnation lacks.
		_, err := deliver.Call(ctx, c.slot.sys.Bind(a.To), delivery{a.Name + "@" + c.slot.key.String(), a.Message})
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.sending, a.To.Key())
		if err == nil || !c.ending() {
			s.record(a, err)
		}
		s.arm()
		return nil
	})
}

// receive handles a durable message. The sender's backoff paces the crashes that it causes.
func (s *store) receive(ctx *Context, d delivery) error {
	err := s.handle(ctx, d.Message, d.ID)
	if s.cell.failure() != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.saveCrash()
	}
	return err
}

// abort crashes a sender whose commit failed, and keeps it from saving a state without its messages.
// mu is held.
func (s *store) abort(err error) {
	c := s.cell
	s.sealed = true
	c.stopSelf(Error, "cannot commit a durable message: "+text(err))
	if k := c.serving.Load(); k != nil && s.receiving.id == "" {
		s.saveCrash() // only another call repeats this crash, and a recipient that is down may be its cause
	}
}
