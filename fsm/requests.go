package fsm

import (
	"bytes"
	"fmt"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// request is the immutable record of a client request, stored under its key (S36).
type request struct {
	Key     string   `cbor:"1,keyasint"`
	Hash    []byte   `cbor:"2,keyasint"`
	Own     bool     `cbor:"3,keyasint,omitempty"`
	Born    int64    `cbor:"4,keyasint"`           // cluster time of its outcome, of a pending one of its beginning
	Outcome *Outcome `cbor:"5,keyasint,omitempty"` // nil = pending
	Deliver *Deliver `cbor:"6,keyasint,omitempty"` // set for a pending message
}

// requests is the table of idempotency keys: pending ones, and the outcomes of others in the order in which they ended.
// Keys made by nodes live for minutes, clients' keys for a day; pending ones until they end.
type requests struct {
	pending, delivering ordered.Map[string, request] // delivering: the messages
	own, client         ordered.Map[string, request]
	replying            ordered.Map[string, request] // client requests with a stored reply
	replies             int                          // bytes of these
}

func newRequests() requests {
	key := func(r *request) string { return r.Key }
	return requests{pending: ordered.NewMap(key), delivering: ordered.NewMap(key), own: ordered.NewMap(key), client: ordered.NewMap(key), replying: ordered.NewMap(key)}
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

// waiting is how many are pending.
func (q *requests) waiting() int { return q.pending.Len() + q.delivering.Len() }

// begin records a pending request.
func (q *requests) begin(r *request) {
	if r.Deliver != nil {
		q.delivering.Add(r)
	} else {
		q.pending.Add(r)
	}
}

// end takes a pending request out; nil = none is pending under key.
func (q *requests) end(key string) *request {
	for _, in := range []*ordered.Map[string, request]{&q.pending, &q.delivering} {
		if r := in.Get(key); r != nil {
			in.Delete(key)
			return r
		}
	}
	return nil
}

// keep records an outcome.
func (q *requests) keep(r *request) {
	if r.Own {
		q.own.Add(r)
		return
	}
	q.client.Add(r)
	if n := len(r.Outcome.Reply); n > 0 {
		q.replying.Add(r)
		q.replies += n
	}
}

// forget drops the outcome of a client's request.
func (q *requests) forget(key string) {
	q.client.Delete(key)
	if r := q.replying.Get(key); r != nil {
		q.replying.Delete(key)
		q.replies -= len(r.Outcome.Reply)
	}
}

// forgetReplies takes the oldest replies out of their outcomes until limit bytes are left.
func (q *requests) forgetReplies(limit int) {
	for q.replies > limit {
		r := *q.replying.First()
		o := *r.Outcome
		o.Reply, o.Unkept = nil, len(o.Reply)
		r.Outcome = &o
		q.replying.Delete(r.Key)
		q.replies -= o.Unkept
		q.client.Set(&r)
	}
}

// expire forgets outcomes that are too old at cluster time now, and the oldest ones beyond limit.
func (q *requests) expire(now int64, limit int) {
	for r := q.own.First(); r != nil && now-r.Born > ownKeyLife; r = q.own.First() {
		q.own.Delete(r.Key)
	}
	for r := q.client.First(); r != nil && now-r.Born > keyLife; r = q.client.First() {
		q.forget(r.Key)
	}
	q.forgetReplies(MaxReplies)
	for q.len() > limit {
		own, client := q.own.First(), q.client.First()
		switch {
		case own != nil && (client == nil || own.Born <= client.Born):
			q.own.Delete(own.Key)
		case client != nil:
			q.forget(client.Key)
		default:
			return
		}
	}
}

// knownResult looks up a request's key. A known key yields its outcome, Pending, or a rejection if the
// request differs. Otherwise the caller must execute the request.
func (s *State) knownResult(r *Request) (Result, bool) {
	if r == nil || r.Key == "" {
		return Result{}, false
	}
	if len(r.Key) > MaxKey {
		return refused(&sup.Problem{
			Code: sup.CodeInvalidSpec, Bound: MaxKey,
			Detail: fmt.Sprintf("an idempotency key is limited to %d bytes, got %d; use a shorter one, such as a UUID", MaxKey, len(r.Key)),
		}), true
	}
	known := s.requests.get(r.Key)
	switch {
	case known == nil && s.requests.waiting() >= MaxPending:
		return refused(busy(fmt.Sprintf("%d requests are waiting for their outcome; try again later", MaxPending), MaxPending)), true
	case known == nil:
		return Result{}, false
	case !bytes.Equal(known.Hash, r.Hash):
		return refused(keyReused()), true
	case known.Outcome == nil:
		return Result{Status: Pending}, true
	}
	return resultOf(known.Outcome), true
}

func keyReused() *sup.Problem {
	return &sup.Problem{Code: sup.CodeIdempotencyKeyReused, Detail: "this idempotency key was used for another request; use a new key for a new request"}
}

// executeOnce executes a client request once (S36). It is marked pending before anything can complete it.
func (tx *txn) executeOnce(i int, c *Command) Result {
	if res, known := tx.knownResult(c.Request); known {
		return res
	}
	key := ""
	if r := c.Request; r != nil && r.Key != "" {
		key = r.Key
		tx.requests.begin(&request{Key: key, Hash: r.Hash, Own: r.Own, Born: tx.clock, Deliver: c.Deliver})
		tx.open[key] = i
	}
	res := tx.request(key, c)
	if r := c.Request; r != nil && r.By != "" && tx.has(feature.AuditEvents) && c.Deliver == nil && (res.Status == OK || res.Status == Pending) {
		tx.emit(c.requested())
	}
	_, open := tx.open[key]
	switch {
	case res.Status == Pending && key != "" && !open:
		return tx.applied.Results[i]
	case res.Status == Pending:
		return res
	}
	return tx.settle(key, res)
}

// requested is the event that tells who asked for a change.
func (c *Command) requested() sup.Event {
	k := c.Concerns()
	e := sup.Event{Type: sup.EventChangeRequested, By: c.Request.By, Supervisor: k.Supervisor, Child: k.Child}
	switch {
	case c.StartSupervisor != nil:
		e.Reason = "start_supervisor"
	case c.StopSupervisor != nil:
		e.Reason = "stop_supervisor"
	case c.ApplyManifest != nil:
		e.Reason = "apply"
	case c.ResumeSupervisor != nil:
		e.Reason = "resume_supervisor"
	case c.PurgeSupervisor != nil:
		e.Reason = "purge_supervisor"
	case c.Rollback != nil:
		e.Reason = "rollback"
	case c.ControlSchedule != nil:
		e.Reason = string(c.ControlSchedule.Action) + "_schedule"
	case c.StartChild != nil:
		e.Reason = "start_child"
	case c.TerminateChild != nil:
		e.Reason = "terminate_child"
	case c.StopChild != nil:
		e.Reason = "stop_child"
	case c.Activate != nil:
		e.Reason = "activate_child"
	case c.RestartChild != nil:
		e.Reason = "restart_child"
	case c.Drain != nil && c.Drain.Undo:
		e.Reason, e.Node = "undrain", c.Drain.Node
	case c.Drain != nil:
		e.Reason, e.Node = "drain", c.Drain.Node
	case c.ReleaseNode != nil:
		e.Reason, e.Node = "release_node", c.ReleaseNode.Node
	case c.ShutdownCluster != nil:
		e.Reason = "shutdown_cluster"
	case c.ForgetNode != nil:
		e.Reason, e.Node = "remove_node", c.ForgetNode.Node
	case c.RollingRestart != nil:
		e.Reason, e.Child = "restart", c.RollingRestart.Set
	case c.CancelRollout != nil:
		e.Reason = "cancel"
	case c.Rebalance != nil:
		e.Reason = "rebalance"
	case c.Upgrade != nil:
		e.Reason = "upgrade"
	case c.Set != nil:
		e.Reason = "cluster_set"
	case c.SetName != nil && c.SetName.Key == sup.Key{}:
		e.Reason = "delete_name"
	case c.SetName != nil:
		e.Reason = "put_name"
	}
	return e
}

// settle records an immediate result. A busy or stale request had no effect, so its key is
// released.
func (tx *txn) settle(key string, res Result) Result {
	if res.Status == Stale || res.Problem != nil && res.Problem.Code == sup.CodeBusy {
		if key != "" {
			tx.requests.end(key)
			delete(tx.open, key)
		}
		return res
	}
	if res.Outcome == nil {
		res.Outcome = &Outcome{Problem: res.Problem}
	}
	res.Outcome.Index = tx.index
	tx.complete(key, res.Outcome)
	return res
}

// complete ends a pending request. An empty key is a request without one.
func (tx *txn) complete(key string, o *Outcome) {
	if key == "" {
		return
	}
	r := tx.requests.end(key)
	if r == nil {
		panic("fsm: requests: a request that is not pending is completed")
	}
	o.Index = tx.index
	tx.requests.keep(&request{Key: r.Key, Hash: r.Hash, Own: r.Own, Born: tx.clock, Outcome: o})
	tx.applied.Completed = append(tx.applied.Completed, Completion{Key: key, Outcome: o})
	if i, ok := tx.open[key]; ok {
		tx.applied.Results[i] = resultOf(o)
		delete(tx.open, key)
	}
}

// resultOf returns the result of a completed request.
func resultOf(o *Outcome) Result {
	if o.Problem != nil {
		return Result{Status: Refused, Outcome: o, Problem: o.Problem}
	}
	return Result{Status: OK, Outcome: o}
}

func refused(p *sup.Problem) Result { return Result{Status: Refused, Problem: p} }
