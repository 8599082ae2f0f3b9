package node

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node/internal/actors/delivery"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/test/machine"
)

// A restart in place records who requested it.
func TestOnceKeepsTheRequestersName(t *testing.T) {
	t.Parallel()
	n := startAlone(t.Context(), t, machine.Addr())
	for _, key := range []string{"", "key"} {
		reply, err := n.backend().Once(reqctx.WithRequester(t.Context(), "ann"), key, nil, func(ctx context.Context) (json.RawMessage, error) {
			return json.Marshal(reqctx.Requester(ctx))
		})
		if string(reply) != `"ann"` || err != nil {
			t.Errorf("with the key %q, the requester is %s: %v", key, reply, err)
		}
	}
}

// lateClaims submits each claim again after its release, as a connection does that was cut and has healed.
type lateClaims struct {
	adapter
	last request.Envelope
}

func (c *lateClaims) Submit(ctx context.Context, e request.Envelope) (fsm.Outcome, error) {
	c.last = e
	return c.adapter.Submit(ctx, e)
}

func (c *lateClaims) Record(ctx context.Context, d fsm.Delivered) (*fsm.Outcome, error) {
	o, err := c.adapter.Record(ctx, d)
	_, _ = c.adapter.Submit(ctx, c.last) // the caller has left, so the answer is dropped
	return o, err
}

func TestClaimThatArrivesAfterItsReleaseBlocksNoRetry(t *testing.T) {
	t.Parallel()
	n := startAlone(t.Context(), t, machine.Addr())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first := delivery.New(n.Name(), &lateClaims{adapter: n.backend()})
	defer first.Close()
	_, _ = first.Once(ctx, delivery.Message{}, "key", func(context.Context) (json.RawMessage, error) {
		return nil, delivery.NoEffect(context.Canceled)
	})
	first.Drain(ctx)
	reply, err := n.deliveries.Once(ctx, delivery.Message{}, "key", func(context.Context) (json.RawMessage, error) {
		return []byte("42"), nil
	})
	if string(reply) != "42" {
		t.Errorf("the retry got %q: %v", reply, err)
	}
}
