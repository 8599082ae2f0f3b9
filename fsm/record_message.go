package fsm

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// Message is an undelivered durable message. It is immutable, and outlives its sender.
type Message struct {
	Send  Send    `cbor:"1,keyasint"`
	From  sup.Key `cbor:"2,keyasint"`
	Seq   uint64  `cbor:"3,keyasint"` // rises in the order of sending
	Retry Retry   `cbor:"4,keyasint"` // before the first failure, Due is the time of sending
}

func (m *Message) id() messageID { return messageID{m.From, m.Send.Name} }

type messageID struct {
	from sup.Key
	name string
}

// messageOverhead approximates the memory of a message apart from its data, in bytes.
const messageOverhead = 256

// size returns the bytes that count towards maxMessages.
func (s *Send) size() int { return messageOverhead + len(s.Name) + len(s.Data) }

// Retry records consecutive failures and the time of the next attempt.
type Retry struct {
	Attempts int    `cbor:"1,keyasint,omitempty"`
	Error    string `cbor:"2,keyasint,omitempty"`
	// The attempt is due at the cluster time Due, which needs no agreement between clocks. Like an alarm,
	// it is also due at the agreed wall time Wall, in Unix ms, unless that is 0.
	Due  int64 `cbor:"3,keyasint,omitempty"`
	Wall int64 `cbor:"4,keyasint,omitempty"`
}

// IsDue reports whether the attempt is due at a cluster time and an agreed time, which may be 0.
func (r Retry) IsDue(clock, agreed int64) bool {
	return r.Due <= clock || r.Wall != 0 && r.Wall <= agreed
}

// recipient is the stored part of an inbox.
type recipient struct {
	Key sup.Key `cbor:"1,keyasint"`
	// Pause delays all messages after the recipient has crashed, until it has handled one.
	Pause Retry `cbor:"2,keyasint"`
}

// messageTable indexes the messages by sending supervisor and by recipient. An outbox or inbox is deleted
// with its last message.
type messageTable struct {
	outboxes ordered.Map[sup.Name, outbox]
	inboxes  ordered.Map[sup.Key, inbox]
	toTree   map[sup.Name]int // messages by the top-level supervisor of their recipient
}

type outbox struct {
	name     sup.Name
	messages ordered.Map[messageID, Message]
	bytes    int
}

type inbox struct {
	recipient
	bySender map[sup.Key]*messageQueue
	queues   queueHeap
	count    int // messages
	creators int // messages with Create
}

// messageQueue holds the messages from one sender to one recipient, in order.
type messageQueue struct {
	messages []*Message
	index    int // in its queueHeap
}

func newMessageTable() messageTable {
	return messageTable{
		outboxes: ordered.NewMap(func(o *outbox) sup.Name { return o.name }),
		inboxes:  ordered.NewMap(func(in *inbox) sup.Key { return in.Key }),
		toTree:   map[sup.Name]int{},
	}
}

func (t *messageTable) get(from sup.Key, name string) *Message {
	if out := t.outboxes.Get(from.Supervisor); out != nil {
		return out.messages.Get(messageID{from, name})
	}
	return nil
}

func (t *messageTable) ensureInbox(k sup.Key) *inbox {
	if t.inboxes.Get(k) == nil {
		ordered.Add(&t.inboxes, &inbox{recipient: recipient{Key: k}, bySender: map[sup.Key]*messageQueue{}})
	}
	return t.inboxes.Get(k)
}

func (t *messageTable) add(m *Message) {
	out, in := t.outboxes.Get(m.From.Supervisor), t.ensureInbox(m.Send.To)
	if out == nil {
		out = &outbox{name: m.From.Supervisor, messages: ordered.NewMap((*Message).id)}
		ordered.Add(&t.outboxes, out)
	}
	ordered.Add(&out.messages, m)
	t.count(m, out, in, 1)
	if q := in.bySender[m.From]; q != nil {
		q.messages = append(q.messages, m)
		return
	}
	in.bySender[m.From] = &messageQueue{messages: []*Message{m}, index: len(in.queues)}
	heap.Push(&in.queues, in.bySender[m.From])
}

func (t *messageTable) remove(m *Message) {
	out, in := t.outboxes.Get(m.From.Supervisor), t.inboxes.Get(m.Send.To)
	ordered.Delete(&out.messages, m.id())
	t.count(m, out, in, -1)
	q := in.bySender[m.From]
	// Shift the earlier messages over m and drop the front. That takes constant time if m is the first.
	copy(q.messages[1:], q.messages[:slices.Index(q.messages, m)])
	q.messages[0], q.messages = nil, q.messages[1:]
	if len(q.messages) > 0 {
		heap.Fix(&in.queues, q.index)
	} else {
		heap.Remove(&in.queues, q.index)
		delete(in.bySender, m.From)
	}
	if out.messages.Len() == 0 {
		ordered.Delete(&t.outboxes, out.name)
	}
	if in.count == 0 {
		ordered.Delete(&t.inboxes, in.Key)
	}
}

// count updates the totals for a message that is added (by is 1) or removed (by is -1).
func (t *messageTable) count(m *Message, out *outbox, in *inbox, by int) {
	top := TopLevel(m.Send.To.Supervisor)
	t.toTree[top] += by
	if t.toTree[top] == 0 {
		delete(t.toTree, top)
	}
	out.bytes += by * m.Send.size()
	in.count += by
	if m.Send.Create {
		in.creators += by
	}
}

// postpone replaces m with a copy that has the given Retry.
func (t *messageTable) postpone(m *Message, r Retry) {
	next, in := *m, t.inboxes.Get(m.Send.To)
	next.Retry = r
	ordered.Set(&t.outboxes.Get(m.From.Supervisor).messages, &next)
	q := in.bySender[m.From]
	q.messages[slices.Index(q.messages, m)] = &next
	heap.Fix(&in.queues, q.index)
}

// capture returns the records from which ensureInbox and add rebuild the table.
func (t *messageTable) capture() (recipients []*recipient, messages []*Message) {
	for in := range t.inboxes.All() {
		recipients = append(recipients, new(in.recipient))
	}
	for out := range t.outboxes.All() {
		messages = slices.AppendSeq(messages, out.messages.All())
	}
	return recipients, messages
}

// queueHeap orders queues by the due time of their first messages, so that neither new nor failing
// messages can starve the others. It implements heap.Interface.
type queueHeap []*messageQueue

func (h queueHeap) Len() int    { return len(h) }
func (h *queueHeap) Push(q any) { *h = append(*h, q.(*messageQueue)) }

func (h queueHeap) Less(i, j int) bool {
	a, b := h[i].messages[0], h[j].messages[0]
	return cmp.Or(cmp.Compare(a.Retry.Due, b.Retry.Due), cmp.Compare(a.Seq, b.Seq)) < 0
}

func (h queueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *queueHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
