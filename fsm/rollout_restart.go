package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

func (tx *txn) beginRestart(sv *supervisor, key string, ask *RollingRestart) Result {
	if ask.Set != "" && sv.replicas.members[ask.Set] == nil {
		return refused(&sup.Problem{
			Code: sup.CodeChildNotFound, Supervisor: ask.Supervisor, Child: ask.Set,
			Detail: fmt.Sprintf("supervisor %q has no replica set %q", ask.Supervisor, ask.Set),
		})
	}
	r := Rollout{Kind: sup.RolloutRestart, Set: ask.Set, Healthy: ask.Healthy, Stepping: true, Key: key}
	for c := range sv.children.All() {
		if (ask.Set == "" || ask.Set == c.Spec.ReplicaOf) && tx.restartable(c) {
			tx.editChild(sv, c).Step = &Step{State: StepQueued, Urgent: c.Phase != Running, Update: c.Spec.Update}
			r.Total += tx.countRestartable(c)
		}
	}
	tx.edit(sv).Op = &Op{Kind: OpRestarting, Waiters: keys(key)}
	tx.beginRollout(sv, r)
	return Result{Status: Pending}
}

// restartable reports whether a rolling restart includes a child (S53).
func (s *State) restartable(c *Child) bool {
	return c.Schedule == nil && c.Started() && !c.isDown() && !s.lacksNode(c) && c.Why != WhyTerminate && c.Why != WhyHalt && !c.Spec.IsJob()
}

func (s *State) countRestartable(c *Child) (n int) {
	if !s.canRollInside(c) {
		return 1
	}
	for c := range s.subtree(c).children.All() {
		if s.restartable(c) {
			n += s.countRestartable(c)
		}
	}
	return n
}

func (tx *txn) skipRestart(sv *supervisor, c *Child) {
	tx.editChild(sv, c).Step = nil
	for ; sv != nil; sv, _ = tx.rolloutParent(sv) {
		tx.editRollout(sv).Skipped++
	}
}

// restartInTurn restarts the editable child c without delay.
func (tx *txn) restartInTurn(sv *supervisor, c *Child) {
	c.Crashes, c.NotBefore = 0, 0
	if c.Phase != Unplaced {
		tx.stopSlot(sv, c, WhyRestart)
	}
}

// finishRestart ends a rolling restart whose steps are over.
func (tx *txn) finishRestart(sv *supervisor) {
	op, r := sv.record.Op, sv.record.Rollout
	o := Outcome{Supervisor: sv.record.Name}
	if p := op.Problem; p != nil {
		o.Child, o.Problem = p.Child, explained(p, fmt.Sprintf("; the restart stopped after %d of %d children, and the others were left as they are", r.Done, r.Total))
	}
	tx.finishRollout(sv, op.Problem)
	o.Rollout = sv.record.Rollout
	for _, key := range op.Waiters {
		tx.complete(key, &o)
	}
	if sv.record.Spec.Strategy.InOrder() { // a group restart may be in progress
		op = tx.editOp(sv)
		op.Kind, op.Waiters, op.Problem = OpGroup, nil, nil
		return
	}
	tx.edit(sv).Op = nil
	tx.runQueue(sv)
}
