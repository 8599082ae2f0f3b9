package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A rolling restart is a rollout that changes no spec: each selected child stops and starts again in
// its turn (S53).

// beginRestart begins a rolling restart of a supervisor, of one replica set, or of the users of a
// secret.
func (tx *txn) beginRestart(sv *supervisor, key string, req *RollingRestart) Result {
	if req.Set != "" && sv.replicas.members[req.Set] == nil {
		return refused(&sup.Problem{
			Code: sup.CodeChildNotFound, Supervisor: req.Supervisor, Child: req.Set,
			Detail: fmt.Sprintf("supervisor %q has no replica set %q", req.Supervisor, req.Set),
		})
	}
	if req.Secret != "" && tx.Secret(req.Secret) == nil && key != noRequest { // a nested restart must not be refused
		return refused(SecretNotFound(req.Secret))
	}
	r := Rollout{
		Kind: sup.RolloutRestart, Stepping: true, Key: key,
		Set: req.Set, Secret: req.Secret, Healthy: req.Healthy, Force: req.Force,
	}
	for c := range sv.children.All() {
		selected := req.Set == "" || req.Set == c.Spec.ReplicaOf
		if selected && tx.restartable(c) && tx.usesSecret(c, req.Secret) {
			tx.editChild(sv, c).Step = newStep(c)
			r.Total += tx.countRestartable(c, req.Secret)
		}
	}
	tx.edit(sv).Op = &Op{Kind: opRestarting, Waiters: requestKeys(key)}
	tx.beginRollout(sv, r)
	return Result{Status: Pending}
}

// restartable reports whether a rolling restart includes a child (S53). It omits jobs, scheduled and
// one-off commands, and children that are in their first start, down, stopping for good or without an
// eligible node.
func (s *State) restartable(c *Child) bool {
	inService := c.Started() && !c.isDown() && !c.stopsWithoutRestart()
	return c.Schedule == nil && !c.Spec.OneOff && inService && !s.lacksNode(c) && !c.Spec.IsJob()
}

// countRestartable returns the number of restarts that the step of c stands for, including those inside
// a sub-supervisor.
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

// skipStep takes a queued child out of the rollout, and counts it as skipped at every level.
func (tx *txn) skipStep(sv *supervisor, c *Child) {
	tx.editChild(sv, c).Step = nil
	for ; sv != nil; sv, _ = tx.rolloutParent(sv) {
		tx.editRollout(sv).Skipped++
	}
}

// restartInTurn restarts the editable child c without delay.
func (tx *txn) restartInTurn(sv *supervisor, c *Child) {
	c.Crashes, c.NotBefore = 0, 0
	if c.Phase != Unplaced {
		tx.stopSlot(sv, c, whyRestart)
	}
}

// finishRestart ends a rolling restart whose steps are over.
func (tx *txn) finishRestart(sv *supervisor) {
	op, r := sv.record.Op, sv.record.Rollout
	o := Outcome{Supervisor: sv.record.Name}
	if p := op.Problem; p != nil {
		consequence := fmt.Sprintf("; the restart stopped after %d of %d children", r.Done, r.Total)
		if !sv.record.Spec.Strategy.InOrder() || !tx.has(feature.SecretProbation) { // a crash restarts a whole group
			consequence += ", and the others were left as they are"
		}
		o.Child, o.Problem = p.Child, explained(p, consequence)
	}
	tx.finishRollout(sv, op.Problem)
	o.Rollout = sv.record.Rollout
	for _, key := range op.Waiters {
		tx.complete(key, &o)
	}
	if sv.record.Spec.Strategy.InOrder() { // a crash may be restarting the group, so stepInOrder ends the operation
		op = tx.editOp(sv)
		op.Kind, op.Waiters, op.Problem = OpGroup, nil, nil
		return
	}
	tx.edit(sv).Op = nil
	tx.runQueue(sv)
}
