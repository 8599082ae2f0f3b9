package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

func (tx *txn) beginRestart(sv *supervisor, key string, ask *RollingRestart) Result {
	if ask.Set != "" && sv.replicas.members[ask.Set] == nil {
		return refused(&sup.Problem{
			Code: sup.CodeChildNotFound, Supervisor: ask.Supervisor, Child: ask.Set,
			Detail: fmt.Sprintf("supervisor %q has no replica set %q", ask.Supervisor, ask.Set),
		})
	}
	if ask.Secret != "" && tx.Secret(ask.Secret) == nil && key != "" { // a nested restart must begin
		return refused(SecretNotFound(ask.Secret))
	}
	r := Rollout{Kind: sup.RolloutRestart, Set: ask.Set, Secret: ask.Secret, Healthy: ask.Healthy, Stepping: true, Key: key, Force: ask.Force}
	for c := range sv.children.All() {
		selected := ask.Set == "" || ask.Set == c.Spec.ReplicaOf
		if selected && tx.restartable(c) && tx.usesSecret(c, ask.Secret) {
			tx.editChild(sv, c).Step = &Step{State: StepQueued, Urgent: c.Phase != Running, Update: c.Spec.Update}
			r.Total += tx.countRestartable(c, ask.Secret)
		}
	}
	tx.edit(sv).Op = &Op{Kind: OpRestarting, Waiters: keys(key)}
	tx.beginRollout(sv, r)
	return Result{Status: Pending}
}

// restartable reports whether a rolling restart includes a child (S53).
func (s *State) restartable(c *Child) bool {
	inService := c.Started() && !c.isDown() && !c.stopsWithoutRestart()
	return c.Schedule == nil && inService && !s.lacksNode(c) && !c.Spec.IsJob()
}

func (s *State) countRestartable(c *Child, secret string) (n int) {
	if !s.canRollInside(c) {
		return 1
	}
	for c := range s.subtree(c).children.All() {
		if s.restartable(c) && s.usesSecret(c, secret) {
			n += s.countRestartable(c, secret)
		}
	}
	return n
}

// usesSecret reports whether c or one of its current descendants names a secret. The empty name
// matches every child.
func (s *State) usesSecret(c *Child, name string) bool {
	if name == "" {
		return true
	}
	if !c.IsSupervisor() || c.Phase != Running {
		return slices.Contains(c.Spec.SecretNames(), name)
	}
	for c := range s.subtree(c).children.All() {
		if s.usesSecret(c, name) {
			return true
		}
	}
	return false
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
		what := fmt.Sprintf("; the restart stopped after %d of %d children", r.Done, r.Total)
		if !sv.record.Spec.Strategy.InOrder() || !tx.has(feature.SecretProbation) { // a crash restarts a whole group
			what += ", and the others were left as they are"
		}
		o.Child, o.Problem = p.Child, explained(p, what)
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
