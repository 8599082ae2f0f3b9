package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// Recipients yields each key that has undelivered messages, and their number.
func (s *State) Recipients() iter.Seq2[sup.Key, int] {
	return func(yield func(sup.Key, int) bool) {
		for in := range s.messages.inboxes.All() {
			if !yield(in.Key, in.count) {
				return
			}
		}
	}
}

// Messages yields the undelivered messages that the children of a supervisor have sent, in order. An
// empty name selects one supervisor after another.
func (s *State) Messages(from sup.Name) iter.Seq[*Message] {
	return func(yield func(*Message) bool) {
		for out := range s.messages.outboxes.All() {
			if from != "" && from != out.name {
				continue
			}
			for m := range out.messages.All() {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// NextMessage returns the message that a child is to handle next and when, or nil. While a message is
// due, it remains the next one until it is removed or has failed.
func (s *State) NextMessage(to sup.Key) (*Message, Retry) {
	in := s.messages.inboxes.Get(to)
	if in == nil {
		return nil, Retry{}
	}
	m := in.queues[0].messages[0]
	return m, in.retryOf(m)
}

// retryOf returns the later of the message's own retry and the pause of the whole inbox.
func (in *inbox) retryOf(m *Message) Retry {
	if in.Pause.Due > m.Retry.Due {
		return in.Pause
	}
	return m.Retry
}

// hasDueMessage reports whether the next message for child k is due, in which case the child might be
// handling it now. agreed is the agreed time in Unix ms.
func (s *State) hasDueMessage(k sup.Key, agreed int64) bool {
	m, retry := s.NextMessage(k)
	return m != nil && retry.IsDue(s.clock, agreed)
}

// CreatesRecipient reports whether a key is missing, one of its messages asks to create it, and
// its supervisor allows that.
func (s *State) CreatesRecipient(k sup.Key) bool {
	return s.AwaitsCreation(k) && s.createsActors(k.Supervisor)
}

// AwaitsCreation reports whether a key is missing and one of its messages asks to create it.
func (s *State) AwaitsCreation(k sup.Key) bool {
	in := s.messages.inboxes.Get(k)
	return in != nil && in.creators > 0 && s.Child(k) == nil
}

// RoomForKeys returns how many keys durable messages can create in supervisor n now.
func (s *State) RoomForKeys(n sup.Name) int {
	if !s.createsActors(n) {
		return 0
	}
	sv := s.supervisors.Get(n)
	return max(cmp.Or(sv.record.Spec.MaxChildren, maxChildren)-sv.children.Len(), 0)
}

// createsActors reports whether n is running and its template is an actor. A message cannot create a
// command, because that would bypass the leader's admission checks.
func (s *State) createsActors(n sup.Name) bool {
	rec := s.Supervisor(n)
	return rec != nil && rec.Status == sup.StatusRunning && rec.hasTemplate() && (&Child{Spec: rec.governingSpec().ChildTemplate}).isActor()
}

// recipientStartTimeout is how long a due message may wait for its recipient to start.
const recipientStartTimeout = int64(10 * time.Second)

// MessageStatus describes the delivery of a message.
type MessageStatus struct {
	Attempts int // an unavailable recipient counts as one failed attempt
	Error    string
	Next     time.Time // zero if the message waits for an earlier one
	Stranded bool      // the recipient is unavailable, and the message is long overdue
}

// StatusOf returns the status of an undelivered message.
func (s *State) StatusOf(m *Message) MessageStatus {
	to, in := m.Send.To, s.messages.inboxes.Get(m.Send.To)
	if in.bySender[m.From].messages[0] != m { // an earlier message from the same sender comes first
		return MessageStatus{}
	}
	retry := in.retryOf(m)
	// A retry without a wall time has only a cluster time in ns, which is converted to a wall time in ms.
	status := MessageStatus{
		Attempts: max(m.Retry.Attempts, retry.Attempts), Error: retry.Error,
		Next: time.UnixMilli(cmp.Or(retry.Wall, (s.wall+retry.Due-s.clock)/1e6)).UTC(),
	}
	overdue := s.clock-retry.Due > recipientStartTimeout
	switch c := s.Child(to); {
	case c == nil && !s.CreatesRecipient(to):
		status.Error = s.NoChild(to).Detail
	case c == nil && overdue:
		status.Error = fmt.Sprintf("child %s has not been created; check its ID and the supervisor's max_children", to)
	case c == nil:
		return status
	case !c.isActor():
		status.Error = fmt.Sprintf("child %s is not an actor", to)
	case c.Schedule != nil && c.expectsRun(): // the message waits for that run
		return status
	case c.isDown() && !c.passive(), c.Wants && overdue:
		status.Error = fmt.Sprintf("child %s is %s", to, c.Status(s.clock))
	default:
		return status
	}
	status.Attempts, status.Stranded = max(status.Attempts, 1), overdue
	return status
}
