package actor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/supervisor"
)

// deliveryTimeout bounds one attempt of a sender to deliver a durable message.
const deliveryTimeout = 30 * time.Second

// Send returns the change that sends the cast m to an actor as a durable message. It commits with the
// sender's state, so either both are saved or neither is:
//
//	a.Balance -= amount
//	return c.CheckpointWith(a, actor.Send(to, Credit.With(amount)))
//
// If that fails, the sender rolls back to whatever was committed, so that its memory never
// holds a change without its message.
//
// The message waits in the cluster, even if its sender is deleted, and is delivered with the retries of
// an alarm until the recipient's handler returns nil; see [Context.Accept]. The messages from one actor
// to another arrive in order. Until then they are listed with the sender's alarms. If those of its
// supervisor would exceed 64 MiB, the commit fails with a *supervisor.QuotaExceededError.
//
// A message stays in the sender's checkpoint until init has returned or, before format 6, until it is
// delivered. In these cases the sender must be a permanent child.
func Send(to Ref, m Message) AlarmChange { return AlarmChange{to: &to, message: &m} }

func isSend(x AlarmChange) bool { return x.to != nil }

// clusterQueues reports whether the cluster queues durable messages. It may ask the leader.
func (c *cell) clusterQueues() (bool, error) {
	if queues := c.slot.sys.o.Queues; queues != nil {
		return queues(backgroundContext{c, killed})
	}
	return false, nil
}

// handOver moves the durable messages among next into w if the cluster can queue them, and returns what
// stays in the checkpoint. Those of init stay, because a first start that fails must send nothing.
func (c *cell) handOver(w *AlarmWrite, next []*alarm.Alarm) (rest []*alarm.Alarm, err error) {
	c.mu.Lock()
	started := !c.is(starting) && !c.more.exit.InitFailed
	c.mu.Unlock()
	if !started || !slices.ContainsFunc(next, (*alarm.Alarm).IsMessage) {
		return next, nil
	}
	if queues, err := c.clusterQueues(); !queues {
		return next, err
	}
	rest, w.Sends, err = alarm.Split(next)
	return rest, err
}

// delivery is a durable message that its sender delivers.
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
	if !isValidKey(supervisor.KeyOf(to.Key())) || to.Incarnation() != 0 {
		return nil, errors.New("the ref must have a valid supervisor name and child ID, and must not be pinned")
	}
	packed, err := pack(m)
	s.sent++
	name := fmt.Sprintf("%014x%010x", uint64(s.cell.inc), s.sent)
	return &alarm.Alarm{Name: name, At: s.cell.ctx.Now().UTC(), To: to, Message: packed}, err
}

func isValidKey(k supervisor.Key) bool {
	if !k.Child.Valid() && !k.Child.IsMember() || k.Supervisor.Depth() > supervisor.MaxDepth {
		return false
	}
	parent, nested := k.Supervisor.Parent()
	return nested && isValidKey(parent) || k.Supervisor.Valid()
}

// send makes one attempt to queue or deliver a message of the checkpoint, in the background. Its size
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
		queues, err := c.clusterQueues()
		if err == nil && !queues {
			// A ref of a client would be bound to its connection, which the next incarnation lacks.
			_, err = deliver.Call(ctx, c.slot.sys.Bind(a.To), delivery{a.Name + "@" + c.slot.key.String(), a.Message})
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if queues {
			err = s.queuePending()
		}
		delete(s.sending, a.To.Key())
		if err == nil || !c.ending() {
			s.record(a, err)
		}
		s.arm()
		return nil
	})
}

// queuePending moves the messages of the checkpoint to the cluster's queue. mu is held.
func (s *store) queuePending() error {
	if s.sealed {
		return ErrStale
	}
	var w AlarmWrite
	rest, err := s.cell.handOver(&w, s.pending)
	if len(w.Sends) == 0 {
		return err
	}
	err = s.save(w, rest)
	if err != nil && !isRejected(err) { // another attempt could queue them twice
		s.inDoubt = true
		s.abort(err)
	}
	return err
}

// abort crashes an actor whose commit failed, and keeps it from saving a state that does not match the
// messages that it has sent and accepted. mu is held.
func (s *store) abort(err error) {
	c := s.cell
	s.sealed = true
	c.stopSelf(Error, "cannot commit a durable message: "+text(err))
	if k := c.serving.Load(); k != nil && s.receiving.id == "" {
		s.saveCrash() // only another call repeats this crash, and a recipient that is down may be its cause
	}
}
