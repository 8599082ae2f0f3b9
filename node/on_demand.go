package node

import (
	"context"
	"encoding/json"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// GetOrStartChild implements [supervisor.Handle.GetOrStart].
func (n *Node) GetOrStartChild(ctx context.Context, k sup.Key, args []json.RawMessage) error {
	running := func(stale bool) bool {
		child, _, err := adapter{n}.Child(ctx, k, "", stale)
		return err == nil && child.Status == sup.StatusRunning
	}
	// Finding a running child writes nothing to the log, unless there is a key to record. The replica
	// tells whether asking the leader is worthwhile.
	if idempotencyKey(ctx) == "" && (n.server() == nil || running(true)) && running(false) {
		return nil
	}
	cmd := &fsm.Activate{Key: k, Create: true}
	for _, arg := range args {
		cmd.Args = append(cmd.Args, arg)
	}
	_, err := n.activate(ctx, cmd, idempotencyKey(ctx))
	return err
}

// activate retries while the child is stopping or its supervisor is starting.
func (n *Node) activate(ctx context.Context, cmd *fsm.Activate, key string) (index uint64, err error) {
	err = request.RetryBusy(ctx, func() error {
		outcome, err := n.Do(ctx, fsm.Command{Activate: cmd}, key)
		index = outcome.Index
		return err
	})
	return index, err
}

func (a adapter) Activate(ctx context.Context, k sup.Key) (uint64, error) {
	return a.activate(ctx, &fsm.Activate{Key: k}, "")
}

// passivate implements actor.Options.Passivate. The incarnation makes the command idempotent, so
// it needs no stored key.
func (n *Node) passivate(ctx context.Context, k actor.Key, inc actor.Incarnation) error {
	return request.RetryBusy(ctx, func() error {
		_, err := n.submit(ctx, request.Envelope{Command: fsm.Command{
			Request:   &fsm.Request{},
			Passivate: &fsm.Passivate{Key: sup.KeyOf(k), Inc: sup.IncarnationOf(uint64(inc))},
		}})
		return err
	})
}
