package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/election"
	sup "github.com/supnode/supnode/supervisor"
)

// methodCheckpoint saves checkpoints at the leader: []fsm.Checkpoint → one problem each, nil on
// success.
const methodCheckpoint = "checkpoint"

// Checkpoint returns the state last saved for a child, and whether there is one.
func (n *Node) Checkpoint(ctx context.Context, child sup.Ref) (state []byte, found bool, err error) {
	k := sup.KeyOf(child.Key())
	a, err := n.Read(ctx, Query{Kind: QueryCheckpoint, Supervisor: k.Supervisor, Child: k.Child})
	if err != nil || a.Checkpoint == nil {
		return nil, false, err
	}
	return a.Checkpoint.State, true, nil
}

// PutCheckpoint replaces the state that a child's next incarnation restores, or deletes it if state
// is nil. It returns when the change is committed.
func (n *Node) PutCheckpoint(ctx context.Context, child sup.Ref, state []byte) error {
	return n.checkpoints.Save(ctx, fsm.Checkpoint{Key: sup.KeyOf(child.Key()), State: state, Forget: state == nil})
}

// commitCheckpoints implements checkpoint.CommitFunc.
func (n *Node) commitCheckpoints(ctx context.Context, all []fsm.Checkpoint) []error {
	errs := make([]error, len(all))
	refused, err := n.atLeader.checkpoint.Call(ctx, all)
	if err == nil && len(refused) != len(all) {
		err = fmt.Errorf("the leader returned %d results for %d checkpoints", len(refused), len(all))
	}
	for i := range errs {
		if errs[i] = err; err == nil {
			errs[i] = orNil(refused[i])
		}
	}
	return errs
}

// handleCheckpoints proposes checkpoints concurrently so that they share log entries.
func (s *server) handleCheckpoints(ctx context.Context, all []fsm.Checkpoint) ([]*sup.Problem, error) {
	lead := s.election.Leadership()
	if lead == nil {
		return nil, s.node.router.NotLeader()
	}
	refused, errs := make([]*sup.Problem, len(all)), make([]error, len(all))
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { refused[i], errs[i] = s.proposeCheckpoint(ctx, lead, &all[i]) })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil { // lost leadership or canceled; retrying the whole batch is safe
			return nil, err
		}
	}
	return refused, nil
}

func (s *server) proposeCheckpoint(ctx context.Context, lead *election.Leadership, c *fsm.Checkpoint) (*sup.Problem, error) {
	cmd := fsm.Command{Checkpoint: c}
	if err := s.CheckVersion(cmd); err != nil {
		if p, ok := errors.AsType[*sup.Problem](err); ok {
			return p, nil // the rest of the batch is unaffected
		}
		return nil, err
	}
	r, err := lead.Driver.Ask(ctx, cmd)
	if err == nil && r.Status == fsm.Stale {
		return &sup.Problem{Code: sup.CodeStale, Supervisor: c.Key.Supervisor, Child: c.Key.Child,
			Detail: fmt.Sprintf("another incarnation of %s is running or has saved a newer checkpoint", c.Key)}, nil
	}
	return r.Problem, unknownIfOver(err)
}

// authorizeCheckpoints lets a node save the checkpoints of its own children. Other writes need the
// operator role. So does creating a key; without it, a message waits until its recipient exists.
func (n *Node) authorizeCheckpoints(ctx context.Context, from sup.NodeName, all []fsm.Checkpoint) error {
	for _, c := range all {
		if c.Inc.IsZero() {
			return n.authorize(ctx, from, sup.RoleOperator)
		}
		if at := n.runsAt(c.Key, c.Inc); at != "" && at != from {
			return &sup.Problem{Code: sup.CodeForbidden, Node: from, Detail: fmt.Sprintf("child %s does not run on node %s", c.Key, from)}
		}
		for i, m := range c.Sends {
			c.Sends[i].Create = m.Create && n.authorize(ctx, from, sup.RoleOperator) == nil
		}
	}
	return nil
}

// runsAt returns the node of an incarnation, or "" if the local replica does not know it.
func (n *Node) runsAt(k sup.Key, inc sup.Incarnation) (at sup.NodeName) {
	if s := n.server(); s != nil {
		s.replica.FSM.View(func(s *fsm.State) {
			if child := s.Child(k); child != nil && child.Inc == inc {
				at = child.Node
			}
		})
	}
	return at
}

// saveActorCheckpoint saves the checkpoint of a local actor.
func (n *Node) saveActorCheckpoint(ctx context.Context, k actor.Key, inc actor.Incarnation, seq uint64, state []byte) error {
	return n.saveForActor(ctx, fsm.Checkpoint{Key: sup.KeyOf(k), Inc: sup.IncarnationOf(uint64(inc)), Seq: seq, State: state})
}

// saveActorAlarms implements actor.Options.KeepAlarms.
func (n *Node) saveActorAlarms(ctx context.Context, w actor.AlarmWrite) error {
	c := fsm.Checkpoint{
		Key: sup.KeyOf(w.Key), Inc: sup.IncarnationOf(uint64(w.Incarnation)), Seq: w.Seq, State: w.State,
		Alarms: &fsm.Alarms{Due: w.Due, Data: w.Alarms}, OnlyAlarms: w.State == nil, Crashing: w.Crashing, Delete: w.Delete,
	}
	for _, m := range w.Sends {
		c.Sends = append(c.Sends, fsm.Send{Name: m.Name, To: sup.KeyOf(m.To.Key()), Create: m.To.Starts(), Data: m.Data})
	}
	if r := w.Handled; r != nil {
		c.Handled = &fsm.Handled{From: sup.KeyOf(r.From), Name: r.Name, Error: r.Error}
	}
	return n.saveForActor(ctx, c)
}

func (n *Node) saveForActor(ctx context.Context, c fsm.Checkpoint) error {
	err := n.checkpoints.Save(ctx, c)
	var p *sup.Problem
	if errors.As(err, &p) && (p.Code == sup.CodeStale || p.Code == sup.CodeChildNotFound || p.Code == sup.CodeSupervisorNotFound) {
		return fmt.Errorf("%w: %s", actor.ErrStale, p.Detail)
	}
	return err
}
