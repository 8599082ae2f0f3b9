package fsm

import (
	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// Limits that keep the results of clients' requests from being evicted before keyLife.
const (
	maxMessageKeys     = maxKeys - 3*maxPending    // messages are refused beyond it; the rest is for other requests
	maxProtectedKeys   = maxKeys - 3*maxPending/2  // leaves room for pending requests and the keys of nodes
	maxAdmittedReplies = MaxReplies - 128*MaxReply // leaves room for the replies of messages in progress
)

// maxSmallReply is the size up to which a reply stays as long as its key. maxKeys such replies fit into MaxReplies.
const maxSmallReply = 64

// request is the immutable record of a client request, stored under its key (S36).
type request struct {
	Key     string   `cbor:"1,keyasint"`
	Hash    []byte   `cbor:"2,keyasint"`
	Own     bool     `cbor:"3,keyasint,omitempty"`
	Born    int64    `cbor:"4,keyasint"`           // cluster time of its outcome, or of its start while pending
	Outcome *Outcome `cbor:"5,keyasint,omitempty"` // nil = pending
	Deliver *Deliver `cbor:"6,keyasint,omitempty"` // set for a pending message
	// Kills and Leftovers are collected for the outcome of a pending request.
	Kills     []Kill `cbor:"600,keyasint,omitempty" since:"6"`
	Leftovers []Kill `cbor:"910,keyasint,omitempty" since:"9"`
}

// requests is the table of idempotency keys: pending ones, and the outcomes of others in the order in which they ended.
// Keys made by nodes live for minutes, clients' keys for a day; pending ones until they end.
type requests struct {
	pending, delivering ordered.Map[string, request] // pending requests; delivering has those that deliver a message
	// Outcomes under the keys that nodes generated, and that clients chose.
	own, client ordered.Map[string, request]
	replying    ordered.Map[string, request] // client requests with a stored reply
	large       ordered.Map[string, request] // those of them above maxSmallReply
	replies     int                          // total size of the stored replies
}

func newRequests() requests {
	key := func(r *request) string { return r.Key }
	return requests{
		pending: ordered.NewMap(key), delivering: ordered.NewMap(key), own: ordered.NewMap(key),
		client: ordered.NewMap(key), replying: ordered.NewMap(key), large: ordered.NewMap(key),
	}
}

func (q *requests) get(key string) *request {
	if r := q.pending.Get(key); r != nil {
		return r
	}
	if r := q.delivering.Get(key); r != nil {
		return r
	}
	if r := q.own.Get(key); r != nil {
		return r
	}
	return q.client.Get(key)
}

func (q *requests) len() int { return q.waiting() + q.own.Len() + q.client.Len() }

// waiting returns the number of pending requests.
func (q *requests) waiting() int { return q.pending.Len() + q.delivering.Len() }

// begin records a pending request.
func (q *requests) begin(r *request) {
	if r.Deliver != nil {
		ordered.Add(&q.delivering, r)
	} else {
		ordered.Add(&q.pending, r)
	}
}

// end removes and returns the request that is pending under key, or returns nil.
func (q *requests) end(key string) *request {
	for _, in := range []*ordered.Map[string, request]{&q.pending, &q.delivering} {
		if r := in.Get(key); r != nil {
			ordered.Delete(in, key)
			return r
		}
	}
	return nil
}

// keep records an outcome.
func (q *requests) keep(r *request) {
	if r.Own {
		ordered.Add(&q.own, r)
		return
	}
	ordered.Add(&q.client, r)
	if n := len(r.Outcome.Reply); n > 0 {
		ordered.Add(&q.replying, r)
		q.replies += n
		if n > maxSmallReply {
			ordered.Add(&q.large, r)
		}
	}
}

// forget drops the outcome of a client's request.
func (q *requests) forget(key string) {
	ordered.Delete(&q.client, key)
	if r := q.replying.Get(key); r != nil {
		q.uncountReply(r)
	}
}

func (q *requests) uncountReply(r *request) {
	ordered.Delete(&q.replying, r.Key)
	if len(r.Outcome.Reply) > maxSmallReply {
		ordered.Delete(&q.large, r.Key)
	}
	q.replies -= len(r.Outcome.Reply)
}

// forgetReplies takes the oldest replies out of their outcomes until limit bytes are left.
func (q *requests) forgetReplies(limit int) {
	for q.replies > limit {
		q.forgetReply(*ordered.First(&q.replying))
	}
}

// forgetLargeReplies is like forgetReplies, but keeps the small ones.
func (q *requests) forgetLargeReplies(limit int) {
	for q.replies > limit && q.large.Len() > 0 {
		q.forgetReply(*ordered.First(&q.large))
	}
}

// forgetReply keeps the key of r, so that a retry is not delivered again.
func (q *requests) forgetReply(r request) {
	q.uncountReply(&r)
	o := *r.Outcome
	o.Reply, o.Unkept = nil, len(o.Reply)
	r.Outcome = &o
	ordered.Set(&q.client, &r)
}

// expire forgets outcomes that are too old at cluster time now, and the oldest ones beyond limit. As long
// as the number of outcomes under clients' keys is at most protected, those under the keys of nodes are
// evicted first.
func (q *requests) expire(now int64, limit, protected int) {
	for r := ordered.First(&q.own); r != nil && now-r.Born > ownKeyLife; r = ordered.First(&q.own) {
		ordered.Delete(&q.own, r.Key)
	}
	for r := ordered.First(&q.client); r != nil && now-r.Born > keyLife; r = ordered.First(&q.client) {
		q.forget(r.Key)
	}
	q.forgetReplies(MaxReplies)
	for q.len() > limit {
		own, client := ordered.First(&q.own), ordered.First(&q.client)
		switch {
		case own != nil && (client == nil || own.Born <= client.Born || q.client.Len() <= protected):
			ordered.Delete(&q.own, own.Key)
		case client != nil:
			q.forget(client.Key)
		default:
			return
		}
	}
}

// staged holds the manifest parts staged under a key. Records are immutable; their slices are only
// appended to.
type staged struct {
	Key      string          `cbor:"1,keyasint"`
	Hash     []byte          `cbor:"2,keyasint"`
	Heard    int64           `cbor:"3,keyasint"` // cluster time of the last part
	Children []sup.ChildSpec `cbor:"4,keyasint"`
	Levels   []byte          `cbor:"5,keyasint,omitempty"`
}
