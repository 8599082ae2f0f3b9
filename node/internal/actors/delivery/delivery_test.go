package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// fakeCluster keeps one key. Its first Record fails if flaky is set.
type fakeCluster struct {
	outcome *fsm.Outcome
	flaky   bool
}

func (c *fakeCluster) Submit(_ context.Context, e request.Envelope) (fsm.Outcome, error) {
	if c.outcome != nil {
		return *c.outcome, nil
	}
	return fsm.Outcome{Claim: e.Command.Deliver.Claim}, nil
}

func (c *fakeCluster) Record(_ context.Context, d fsm.Delivered) (*fsm.Outcome, error) {
	if c.flaky {
		c.flaky = false
		return nil, &sup.Problem{Code: sup.CodeNoLeader}
	}
	c.outcome = d.Outcome
	return c.outcome, nil
}

func TestRetrySendsAgainOnlyIfNothingWasDelivered(t *testing.T) {
	for name, c := range map[string]struct {
		flaky, busy bool
		first       sup.Code
		sends       int
	}{
		"delivered":     {sends: 1},
		"recorded late": {flaky: true, first: sup.CodeOutcomeUnknown, sends: 1},
		"mailbox full":  {busy: true, first: sup.CodeBusy, sends: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, sends := New("n1", &fakeCluster{flaky: c.flaky}), 0
			defer s.Close()
			send := func(context.Context) (json.RawMessage, error) {
				if sends++; c.busy && sends == 1 {
					return nil, &sup.Problem{Code: sup.CodeBusy}
				}
				return []byte("42"), nil
			}
			first := &sup.Problem{}
			_, err := s.Once(t.Context(), Message{}, "key", send)
			errors.As(err, &first)
			time.Sleep(2 * recordRetry)
			synctest.Wait()
			reply, err := s.Once(t.Context(), Message{}, "key", send)
			if first.Code != c.first || string(reply) != "42" || sends != c.sends {
				t.Errorf("%s: first error %q; retry = %s, %v; %d sends", name, first.Code, reply, err, sends)
			}
		})
	}
}

// slowClaims commits a claim a second after it was submitted, even if its submitter has stopped waiting.
type slowClaims struct{ held atomic.Uint64 }

func (c *slowClaims) Submit(ctx context.Context, e request.Envelope) (fsm.Outcome, error) {
	claim, committed := e.Command.Deliver.Claim, make(chan struct{})
	time.AfterFunc(time.Second, func() {
		c.held.Store(claim)
		close(committed)
	})
	select {
	case <-committed:
		return fsm.Outcome{Claim: claim}, nil
	case <-ctx.Done():
		return fsm.Outcome{}, ctx.Err()
	}
}

func (c *slowClaims) Record(_ context.Context, d fsm.Delivered) (*fsm.Outcome, error) {
	c.held.CompareAndSwap(d.Claim, 0)
	return d.Outcome, nil
}

func TestKeyIsReleasedIfItsClientLeavesDuringTheClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &slowClaims{}
		s := New("n1", cluster)
		defer s.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := s.Once(ctx, Message{}, "key", func(context.Context) (json.RawMessage, error) {
			t.Error("the message was sent after its client had left")
			return nil, nil
		})
		time.Sleep(2 * time.Second)
		if held := cluster.held.Load() != 0; err == nil || held {
			t.Errorf("Once() = %v, and the key is held: %t; want an error and a free key", err, held)
		}
	})
}
