package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Checkpoint returns the state last saved for a child, and whether there is one.
func (n *Node) Checkpoint(ctx context.Context, child sup.Ref) (state []byte, found bool, err error) {
	k := sup.KeyOf(child.Key())
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryCheckpoint, Supervisor: k.Supervisor, Child: k.Child})
	if err != nil || a.Checkpoint == nil {
		return nil, false, err
	}
	return a.Checkpoint.State, true, nil
}

// PutCheckpoint replaces the state that a child's next incarnation restores, or deletes it if state
// is nil. It returns when the change is committed. A running actor can save nothing from then on, and restarts
// without counting as crashed. A command keeps running.
func (n *Node) PutCheckpoint(ctx context.Context, child sup.Ref, state []byte) error {
	return n.checkpoints.Save(ctx, fsm.Checkpoint{Key: sup.KeyOf(child.Key()), State: state, Forget: state == nil})
}

// commitCheckpoints implements checkpoint.CommitFunc.
func (n *Node) commitCheckpoints(ctx context.Context, all []fsm.Checkpoint) []error {
	errs := make([]error, len(all))
	refused, err := n.atLeader.checkpoint.Call(ctx, all)
	if half := len(all) / 2; half > 0 && hasCode(err, sup.CodeForbidden) { // one refused write must not fail the others
		return append(n.commitCheckpoints(ctx, all[:half]), n.commitCheckpoints(ctx, all[half:])...)
	}
	if err == nil && len(refused) != len(all) {
		err = fmt.Errorf("the leader returned %d results for %d checkpoints", len(refused), len(all))
	}
	for i := range errs {
		if errs[i] = err; err == nil {
			errs[i] = n.adaptRemedy(orNil(refused[i]))
		}
	}
	return errs
}

// authorizeCheckpoints lets a node save the checkpoints of its own children. Other writes need the
// operator role.
func (n *Node) authorizeCheckpoints(ctx context.Context, from sup.NodeName, all []fsm.Checkpoint) error {
	for _, c := range all {
		if c.Inc.IsZero() {
			return n.authorize(ctx, from, sup.RoleOperator)
		}
		if at := n.runsAt(c.Key, c.Inc); at != "" && at != from {
			return &sup.Problem{Code: sup.CodeForbidden, Node: from, Detail: fmt.Sprintf("child %s does not run on node %s", c.Key, from)}
		}
		for _, m := range c.Sends {
			if !m.Create {
				continue
			}
			if err := n.authorizeKey(ctx, from, m.To); hasCode(err, sup.CodeSupervisorNotFound) {
				return &sup.Problem{Code: sup.CodeForbidden, Node: from, Detail: fmt.Sprintf(
					"a message from agent %s cannot create %s, because its supervisor does not exist; start it first", from, m.To)}
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// authorizeKey authorizes the creation of a key without arguments. That is part of messaging an actor, so a node may do
// it on its own behalf, unless the template would run a command.
func (n *Node) authorizeKey(ctx context.Context, from sup.NodeName, k sup.Key) error {
	err := n.authorize(ctx, from, sup.RoleOperator)
	if rpc.CallerOf(ctx).Client != nil || !hasCode(err, sup.CodeForbidden) {
		return err
	}
	s := n.server()
	if s == nil || !s.IsLeader() { // another node may not know the template yet
		return n.router.NotLeader()
	}
	s.replica.FSM.View(func(state *fsm.State) {
		rec := state.Supervisor(k.Supervisor)
		if rec == nil {
			err = state.NoChild(k)
		} else if !hasTemplate(rec.Spec) && state.Child(k) == nil { // a queued message could meet a later template
			err = &sup.Problem{Code: sup.CodeForbidden, Node: from, Detail: fmt.Sprintf(
				"agent %s cannot create %s, because its supervisor has no child template", from, k)}
		} else if createsOnlyActors(rec.Spec) && (rec.Op == nil || createsOnlyActors(rec.Op.Next)) {
			err = nil
		}
	})
	return err
}

// createsOnlyActors reports whether spec, which may be nil, has the template of a Go behavior or none.
func createsOnlyActors(spec *sup.Spec) bool {
	return !hasTemplate(spec) || spec.ChildTemplate.Behavior != sup.ExecBehavior
}

func hasTemplate(spec *sup.Spec) bool { return spec != nil && spec.ChildTemplate != nil }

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
func (n *Node) saveActorAlarms(ctx context.Context, w actorhost.AlarmWrite) error {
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

// queuesMessages implements actor.Options.Queues. Only the leader can tell that the answer is still no.
func (n *Node) queuesMessages(ctx context.Context) (bool, error) {
	if n.hasQueues.Load() || feature.MessageQueues.In(n.version()) {
		return true, nil
	}
	err := request.RetryBusy(ctx, func() error {
		a, err := n.read(ctx, backend.Query{Kind: backend.QueryCluster})
		if err == nil && feature.MessageQueues.In(a.Cluster.Version) {
			n.hasQueues.Store(true)
		}
		return err
	})
	return err == nil && n.hasQueues.Load(), err
}

// Alarms lists the pending alarms and undelivered durable messages of a child, or of all children of a
// supervisor if k.Child is empty. If failing is set, it lists only those with a failed attempt.
func (n *Node) Alarms(ctx context.Context, k sup.Key, failing bool) (all []sup.AlarmInfo, err error) {
	for after := ""; ; {
		a, err := n.read(ctx, backend.AlarmsQuery(k, after))
		if err != nil {
			return nil, err
		}
		for _, alarm := range a.Alarms {
			if !failing || alarm.Attempts > 0 {
				all = append(all, alarm)
			}
		}
		if a.Next == "" {
			return all, nil
		}
		after = a.Next
	}
}

// CancelAlarm removes a pending alarm or an undelivered durable message of a child, by the name that
// [Node.Alarms] lists. It fails with name_not_found if there is none. A message that is in transit may
// still arrive.
func (n *Node) CancelAlarm(ctx context.Context, k sup.Key, name string) error {
	if queues, err := n.queuesMessages(ctx); err != nil {
		return err
	} else if queues && name != "" && len(name) <= actor.MaxNameBytes && utf8.ValidString(k.String()+"/"+name) {
		err = n.checkpoints.Save(ctx, fsm.Checkpoint{Key: k, Cancel: name})
		if !hasCode(err, sup.CodeStale) { // otherwise no such message is queued
			return err
		}
	}
	a, err := n.read(ctx, backend.AlarmsQuery(k, ""))
	if err != nil {
		return err
	}
	missing := &sup.Problem{Code: sup.CodeNameNotFound, Name: name, Supervisor: k.Supervisor, Child: k.Child,
		Detail: fmt.Sprintf("child %s has no alarm %.200q", k, name)}
	if a.Checkpoint == nil || !slices.ContainsFunc(a.Alarms, func(i sup.AlarmInfo) bool { return i.Name == name }) {
		return missing
	}
	// An incarnation would overwrite the change, so the cluster accepts it only while there is none.
	err = n.removeStoredAlarm(ctx, k, a.Checkpoint.Alarms.Data, name)
	if !hasCode(err, sup.CodeStale, sup.CodeOlderNodes) {
		return err
	}
	value, _ := json.Marshal(name) // a string cannot fail
	found, err := n.CallChild(ctx, k, actor.Incoming{Type: alarm.CancelType, Value: value}, 0, "")
	if string(found) == "false" {
		return missing
	}
	return err
}

func (n *Node) removeStoredAlarm(ctx context.Context, k sup.Key, stored []byte, name string) error {
	rest, err := alarm.Decode(stored)
	if err != nil {
		return err
	}
	rest = slices.DeleteFunc(rest, func(a *alarm.Alarm) bool { return a.Name == name })
	data, err := alarm.Encode(rest)
	if err != nil {
		return err
	}
	return n.checkpoints.Save(ctx, fsm.Checkpoint{
		Key: k, Alarms: &fsm.Alarms{Due: alarm.WakeAt(rest), Data: data}, OnlyAlarms: true, IfAlarms: stored,
	})
}
