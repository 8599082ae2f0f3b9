package exec

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// methodSignal sends a signal to a command at the node where it runs: signalRequest → nothing.
const methodSignal = "signal"

type signalRequest struct {
	Key    sup.Key         `cbor:"1,keyasint"`
	Inc    sup.Incarnation `cbor:"2,keyasint"`
	Signal string          `cbor:"3,keyasint"`
}

// Signal sends a signal to the main process of a command.
func (s *Service) Signal(ctx context.Context, k sup.Key, signal string) error {
	child, _, err := s.cluster.Child(ctx, k, "", false)
	switch {
	case err != nil:
		return err
	case child.Behavior != sup.ExecBehavior:
		return request.NotACommand(k, child.Behavior, "can receive signals")
	case child.Node == "":
		return request.NotRunning(k, fmt.Sprintf("is %s", child.Status))
	}
	at, req := child.Node, signalRequest{Key: k, Inc: sup.IncarnationOf(child.Incarnation), Signal: signal}
	if at == s.peers.Name {
		return s.signalLocal(req)
	}
	addr, err := s.cluster.NodeAddr(ctx, at)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(callTimeout))
	defer cancel()
	err = s.peers.Port.Call(ctx, addr, at, methodSignal, req, nil)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, rpc.ErrOutcomeUnknown):
		return request.OutcomeUnknown(k, fmt.Sprintf("node %s did not confirm the signal: %s", at, err))
	}
	return peers.ChildCallError(k, at, err)
}

func (s *Service) signalLocal(q signalRequest) error {
	if r := s.runner.Load(); r == nil || !r.Signal(q.Key, q.Inc, guardian.SignalNumber(sup.StopSignal(q.Signal))) {
		return request.NotRunning(q.Key, "is starting, stopping or moving; try again in a moment")
	}
	return nil
}
