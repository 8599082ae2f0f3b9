package fsm

import (
	"fmt"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A durable message travels in two Checkpoint commands, called k here. The sender's checkpoint adds the
// message (Sends), and the recipient's checkpoint removes it (Handled), each atomically with that actor's
// state. Nothing is remembered about the message afterwards.

const (
	// The delay of a Retry doubles within these bounds. There is no last attempt.
	minRetry, maxRetry = int64(time.Second), int64(5 * time.Minute)
	// maxRetryError bounds the error of a Retry, in bytes.
	maxRetryError = 300
)

// nextRetry returns r with one more failure, and with the time of the next attempt.
func (tx *txn) nextRetry(r Retry, why string) Retry {
	why, _, _ = strings.Cut(why, "\n")
	delay := min(minRetry<<min(r.Attempts, 16), maxRetry)
	r = Retry{Attempts: r.Attempts + 1, Error: truncate(why, maxRetryError), Due: tx.clock + delay}
	if tx.agreed != 0 {
		r.Wall = tx.agreed + delay/1e6 // the agreed time is in ms, and delay in ns
	}
	return r
}

// handledMessage returns the message whose result k reports, or nil if it is gone or not for k's child.
func (s *State) handledMessage(k *Checkpoint) *Message {
	if k.Handled != nil {
		if m := s.messages.get(k.Handled.From, k.Handled.Name); m != nil && m.Send.To == k.Key {
			return m
		}
	}
	return nil
}

// checkSends refuses messages that exceed the quota of the sender's supervisor.
func (s *State) checkSends(k *Checkpoint) *sup.Problem {
	if len(k.Sends) == 0 {
		return nil
	}
	used, limit := 0, maxMessages
	if out := s.messages.outboxes.Get(k.Key.Supervisor); out != nil {
		used = out.bytes
	}
	for i := range k.Sends {
		used += k.Sends[i].size()
	}
	if s.handledMessage(k) != nil && k.Handled.Error == "" {
		limit *= 2 // a handler's replies get extra room, or a full queue of requests could never be answered
	}
	if used <= limit {
		return nil
	}
	return &sup.Problem{
		Code: sup.CodeQuotaExceeded, Supervisor: k.Key.Supervisor, Child: k.Key.Child, Bound: int64(limit),
		Detail: fmt.Sprintf(
			"the undelivered messages of supervisor %s would exceed %d bytes; see `supnode children alarms list %[1]s --failing`",
			k.Key.Supervisor, limit),
	}
}

// exchangeMessages applies the Handled and Sends of an accepted checkpoint.
func (tx *txn) exchangeMessages(sv *supervisor, k *Checkpoint) {
	if k.Handled == nil && len(k.Sends) == 0 {
		return
	}
	tx.editChild(sv, sv.children.Get(k.Key.Child)).Exchanged = k.Seq
	if k.Handled != nil {
		tx.noteRecipient(k.Key) // even if the result is repeated, since the incarnation now ignores earlier offers
	}
	if m := tx.handledMessage(k); m != nil && k.Handled.Error != "" {
		tx.messages.postpone(m, tx.nextRetry(m.Retry, k.Handled.Error))
	} else if m != nil {
		tx.removeMessage(m)
	}
	for _, send := range k.Sends {
		if tx.messages.get(k.Key, send.Name) != nil {
			continue
		}
		m := &Message{Send: send, From: k.Key, Seq: tx.nextTicket(), Retry: Retry{Due: tx.clock}}
		tx.messages.add(m)
		if next, _ := tx.NextMessage(send.To); next == m || send.Create && tx.Child(send.To) == nil {
			tx.noteRecipient(send.To)
		}
	}
}

// removeMessage deletes a message. It also ends the pause of the recipient's deliveries, which the message
// may have caused (pauseDeliveries).
func (tx *txn) removeMessage(m *Message) {
	tx.messages.inboxes.Get(m.Send.To).Pause = Retry{}
	tx.messages.remove(m)
	tx.noteRecipient(m.Send.To)
}

// noteRecipient tells the leader that the next message for k may have changed.
func (tx *txn) noteRecipient(k sup.Key) {
	if noted := tx.applied.Recipients; len(noted) == 0 || noted[len(noted)-1] != k {
		tx.applied.Recipients = append(noted, k)
	}
}

// cancelMessage deletes an undelivered message at the request of a client, whose command has no
// incarnation.
func (tx *txn) cancelMessage(k *Checkpoint) Result {
	m := tx.messages.get(k.Key, k.Cancel)
	if m == nil || !k.Inc.IsZero() {
		return stale()
	}
	tx.removeMessage(m)
	return Result{Status: OK}
}

// pauseDeliveries handles an incarnation that has failed without reporting on its due message, which may
// have crashed the node. That message gives way to those of other senders, and all of them wait, because
// they may be just as fatal.
func (tx *txn) pauseDeliveries(c *Child, exit *Exit) {
	if exit.Reason == sup.ExitNormal || exit.Reason == sup.ExitShutdown || c.announcedCrash() || !tx.hasDueMessage(c.Key, tx.agreed) {
		return
	}
	why := fmt.Sprintf("the recipient exited with reason %s: %s", exit.Reason, describeLoss(exit.Detail))
	m, _ := tx.NextMessage(c.Key)
	tx.messages.postpone(m, tx.nextRetry(m.Retry, why))
	in := tx.messages.inboxes.Get(c.Key)
	in.Pause = tx.nextRetry(in.Pause, why)
}
