// Package delivery delivers a message at most once per idempotency key. A node claims the key in
// the replicated state, sends the message, and records the outcome for retries.
package delivery

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/wire"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// maxDeliveries bounds concurrent deliveries. Further ones fail with busy.
const maxDeliveries = 4096

// recordRetry is the pause between attempts to record an outcome.
const recordRetry = 500 * time.Millisecond

// claimGrace is how long a node awaits the answer to a claim whose client has left. If it released the claim at once,
// the release could overtake it, and retries would then wait for a delivery that was abandoned.
const claimGrace = 10 * time.Second

// Service runs the deliveries of one node. A delivery continues if its client disconnects.
type Service struct {
	node    sup.NodeName
	cluster Cluster

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	mu     sync.Mutex // guards what follows
	closed bool
	count  int
}

// New returns the Service of a node.
func New(node sup.NodeName, c Cluster) *Service {
	s := &Service{node: node, cluster: c}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// start runs f in a goroutine that Close waits for.
func (s *Service) start(f func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return sup.ShuttingDown("")
	case s.count >= maxDeliveries:
		return &sup.Problem{
			Code: sup.CodeBusy, Bound: maxDeliveries,
			Detail: fmt.Sprintf("this node is already delivering %d messages with an idempotency key; try again later",
				maxDeliveries),
		}
	}
	s.count++
	s.tasks.Go(func() {
		defer func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.count--
		}()
		f()
	})
	return nil
}

// Drain refuses new deliveries, and waits until the running ones are recorded or ctx is done.
func (s *Service) Drain(ctx context.Context) {
	_ = poll.Until(ctx, func() (bool, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.closed = true
		return s.count == 0, nil
	})
}

// Close cancels running deliveries. The cluster marks their outcomes unknown when the node's
// session ends.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.tasks.Wait()
}

// Message holds the fields whose hash identifies a retry.
type Message struct {
	Key     sup.Key       `cbor:"1,keyasint"`
	Cast    bool          `cbor:"2,keyasint"`
	Type    string        `cbor:"3,keyasint"`
	Value   []byte        `cbor:"4,keyasint"`
	Timeout time.Duration `cbor:"5,keyasint"`
	// Omitted when zero, so that JSON messages keep the hashes that the state has stored.
	Wire   bool              `cbor:"6,keyasint,omitempty"`
	Pinned actor.Incarnation `cbor:"7,keyasint,omitempty"`
}

// NewMessage returns the identity of a call or cast.
func NewMessage(k sup.Key, in actor.Incoming, cast bool, timeout time.Duration) Message {
	m := Message{Key: k, Cast: cast, Type: in.Type, Value: in.Value, Timeout: timeout, Pinned: in.Incarnation}
	if in.Wire != nil {
		// A typed client's retry has less time left, and may encode maps in another order.
		m.Wire, m.Timeout, m.Value = true, 0, in.Wire
		if sorted, err := wire.JSON(in.Wire); err == nil {
			m.Value = sorted
		}
	}
	return m
}

// claimCommand returns the command that claims key for this node.
func (s *Service) claimCommand(m Message, key string) (fsm.Command, error) {
	cmd := fsm.Command{Deliver: &fsm.Deliver{Key: m.Key, Node: s.node, Claim: 1 + rand.Uint64N(1<<63)}}
	if err := request.CheckKey(key); err != nil {
		return cmd, err
	}
	b, err := rpc.Encode(cmd)
	if err != nil {
		return cmd, fmt.Errorf("encode the request: %w", err)
	}
	if err := request.CheckDecodable(b); err != nil {
		return cmd, err
	}
	if b, err = rpc.Encode(m); err != nil {
		return cmd, fmt.Errorf("encode the message: %w", err)
	}
	sum := sha256.Sum256(b)
	cmd.Request = &fsm.Request{Key: key, Hash: sum[:]}
	return cmd, nil
}

type result struct {
	reply json.RawMessage
	err   error
}

// Sender sends a message and returns the child's reply.
type Sender func(context.Context) (json.RawMessage, error)

// NoEffect marks an error of a Sender after which nothing has happened. It is not recorded, so the
// key can be used again.
func NoEffect(err error) error { return noEffect{err} }

type noEffect struct{ error }

// Once calls send at most once per key in the whole cluster. Retries on any node wait for that
// delivery and get its result.
func (s *Service) Once(ctx context.Context, m Message, key string, send Sender) (json.RawMessage, error) {
	claim, err := s.claimCommand(m, key)
	if err != nil {
		return nil, err
	}
	client, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result, 2)
	err = s.start(func() {
		life := rpc.SameClient(request.WithLeaderTimeout(s.ctx, request.LeaderTimeout(ctx)), ctx)
		s.deliver(life, client, claim, send, func(reply json.RawMessage, err error) { results <- result{reply, err} })
	})
	if err != nil {
		return nil, err
	}
	select {
	case c := <-results:
		return c.reply, c.err
	case <-ctx.Done():
		return nil, request.OutcomeUnknown(m.Key,
			"the request ended before the outcome was known; retry with the same Idempotency-Key to get it")
	}
}

// deliver claims, sends and records a message. It calls answer a second time if recording fails at
// first. Nothing is sent if the client leaves before the claim.
func (s *Service) deliver(life, client context.Context, claim fsm.Command, send Sender, answer func(json.RawMessage, error)) {
	d := fsm.Delivered{Request: claim.Request.Key, Claim: claim.Deliver.Claim}
	o, err := s.acquire(life, client, claim)
	var refused *sup.Problem
	switch {
	case errors.As(err, &refused) && !unsent(err):
		answer(nil, err)
		return
	case err != nil: // the claim may have committed, so release it
		answer(nil, err)
		s.record(life, d, func() {})
		return
	case o.Claim == 0: // it was sent under another claim
		answer(replyOf(claim.Deliver.Key, o))
		return
	}
	reply, err := send(life)
	refusal, harmless := err.(noEffect)
	if harmless {
		err = refusal.error
	}
	switch {
	case life.Err() != nil:
		answer(nil, request.OutcomeUnknown(claim.Deliver.Key, sup.ShuttingDown("").Detail))
		return
	case harmless || unsent(err):
		answer(nil, err)
		s.record(life, d, func() {})
		return
	}
	d.Outcome = outcomeOf(reply, err)
	kept := s.record(life, d, func() {
		answer(nil, request.OutcomeUnknown(claim.Deliver.Key,
			"the message was delivered, but no leader was reached to record the outcome; retry with the same Idempotency-Key"))
	})
	if kept != nil && kept.Problem != nil {
		reply, err = nil, kept.Problem
	}
	answer(reply, err)
}

// acquire submits a claim, waiting while another node holds the key.
func (s *Service) acquire(life, client context.Context, claim fsm.Command) (fsm.Outcome, error) {
	ctx, stop := context.WithCancel(life)
	defer stop()
	defer context.AfterFunc(client, func() {
		poll.Sleep(ctx, claimGrace)
		stop()
	})()
	o, err := s.cluster.Submit(ctx, request.Envelope{Command: claim})
	switch {
	case life.Err() != nil:
		err = sup.ShuttingDown(s.node)
	case o.Claim != 0:
		err = client.Err()
	}
	return o, err
}

// record retries until the outcome is recorded or life is done, and returns the recorded outcome.
// It calls unreached after the first failure.
func (s *Service) record(life context.Context, d fsm.Delivered, unreached func()) (kept *fsm.Outcome) {
	for ; life.Err() == nil; poll.Sleep(life, recordRetry) {
		r, err := s.cluster.Record(life, d)
		if err == nil {
			return r
		}
		unreached()
		unreached = func() {}
	}
	return nil
}

// unsent reports whether err is transient and the message had no effect, so a retry may send it.
func unsent(err error) bool {
	var p *sup.Problem
	return errors.As(err, &p) && (p.Code == sup.CodeBusy || p.Code == sup.CodeNoLeader)
}

// outcomeOf converts a result to its recorded form.
func outcomeOf(reply json.RawMessage, err error) *fsm.Outcome {
	o := fsm.Outcome{Reply: reply}
	if err != nil {
		p := &sup.Problem{Code: sup.CodeCallFailed, Detail: err.Error()}
		errors.As(err, &p)
		o = fsm.Outcome{Problem: p}
	}
	o = o.Kept()
	return &o
}

// replyOf converts a recorded outcome to the result of a retry.
func replyOf(k sup.Key, o fsm.Outcome) (json.RawMessage, error) {
	switch {
	case o.Problem != nil:
		return nil, o.Problem
	case o.Unkept > 0:
		return nil, request.OutcomeUnknown(k,
			fmt.Sprintf("the call completed, but its reply of %d bytes was not kept: the limits are %d bytes per reply and %d in total",
				o.Unkept, fsm.MaxReply, fsm.MaxReplies))
	}
	return o.Reply, nil
}

// Cluster submits commands to the leader.
type Cluster interface {
	Submit(context.Context, request.Envelope) (fsm.Outcome, error)
	// Record stores the outcome of a delivery and returns the outcome now on record, if any.
	Record(context.Context, fsm.Delivered) (*fsm.Outcome, error)
}
