package fsm

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// A rollout is an apply to a running supervisor, or a restart of a supervisor or replica set. It
// gives each affected child a Step. A queued child is supervised as usual, with its old spec, until
// advanceRollout gives it a turn. A group strategy applies a manifest without steps, unless the
// only change is inside one sub-supervisor.

// setStepState returns the child's new step, which the caller may still modify.
func (tx *txn) setStepState(sv *supervisor, c *Child, state StepState) *Step {
	c = tx.editChild(sv, c)
	c.Step = new(*c.Step)
	c.Step.State = state
	return c.Step
}

func (tx *txn) beginRollout(sv *supervisor, r Rollout) {
	r.ID, r.Status, r.StartedAt = tx.index, sup.RolloutRunning, tx.wall
	tx.edit(sv).Rollout, sv.steps = &r, nil
}

// beginApplyRollout records the rollout of the apply that has just become sv's operation. It
// takes over the children in parts that are replaced in turns, and removes them from parts.
func (tx *txn) beginApplyRollout(sv *supervisor, parts map[sup.ChildID]Part, subtrees map[sup.ChildID]*sup.ChildSpec, force bool) {
	op := sv.record.Op
	var heirs []sup.ChildID
	for _, id := range addedChildren(op.Changes) {
		if op.Singly && sv.children.Get(id) == nil && canBeHeir(sv.named(id)) {
			heirs = append(heirs, id)
		}
	}
	op.Changes = tx.withSubtreeChanges(sv, op.Next, op.Changes, subtrees)
	r := Rollout{Kind: sup.RolloutApply, Stepping: op.Singly || len(subtrees) > 0, Force: force}
	for _, ch := range op.Changes {
		if ch.Action == sup.ChangeStart || ch.Action == sup.ChangeRestart || ch.Action == sup.ChangeStop {
			r.Total++
		}
	}
	tx.beginRollout(sv, r)
	if !r.Stepping {
		return
	}
	replaced, policies := map[sup.ChildID]bool{}, map[sup.ChildID]*sup.Update{}
	for c := range sv.children.All() {
		id := c.Key.Child
		if parts[id] == PartGone && (c.Schedule != nil || c.passive()) {
			delete(parts, id) // see finishSteps
		}
		if parts[id] == 0 || parts[id] == PartGone && c.Phase == Unplaced {
			continue
		}
		c = tx.editChild(sv, c)
		c.Step = &Step{State: StepQueued, Urgent: c.Phase != Running, Update: c.Spec.Update, Subtree: subtrees[id]}
		if parts[id] == PartGone && len(heirs) > 0 && !c.Spec.PerNode {
			c.Step.Heir, heirs = heirs[0], heirs[1:]
			sv.record.Rollout.Total-- // one replacement, listed as a stop and a start
		}
		if next := sv.stepTarget(c); next != nil {
			c.Step.Update, replaced[next.ReplicaOf] = next.Update, op.Singly
		}
		if policy, ok := policies[c.Spec.ManifestID()]; ok { // the first successor sets the pace of a set
			c.Step.Update = policy
		}
		policies[c.Spec.ManifestID()] = c.Step.Update
		delete(parts, id)
	}
	for c := range sv.children.All() { // replicas that an earlier rollout left on the target version
		if set := c.Spec.ReplicaOf; set != "" && replaced[set] && c.Step == nil && sv.named(c.Key.Child) != nil {
			tx.editChild(sv, c).Step = &Step{State: StepDone}
		}
	}
}

// canBeHeir reports whether a new child can take the place of a removed one: it keeps running, and does
// not belong to a particular node.
func canBeHeir(spec *sup.ChildSpec) bool {
	return !spec.IsJob() && spec.Schedule == nil && !spec.PerNode
}

// finishSteps runs when every step has succeeded. Only then does an apply remove scheduled and
// passive children: they are in service even while down, so a failed apply must leave them alone.
func (tx *txn) finishSteps(sv *supervisor) {
	if tx.awaitsMonitor(sv) {
		if !sv.record.Rollout.Monitoring {
			tx.editRollout(sv).Monitoring = true
		}
		return
	}
	tx.editRollout(sv).Stepping = false
	if !sv.inRollingUpdate() || sv.record.simple() {
		return
	}
	for _, c := range slices.Collect(sv.children.All()) {
		if c.Part == 0 && sv.named(c.Key.Child) == nil {
			tx.assignPart(sv, c, PartGone)
		}
	}
}

// adoptMembership records which existing children belong to the replica sets of a manifest.
func (tx *txn) adoptMembership(sv *supervisor, specs []sup.ChildSpec) {
	for i := range specs {
		next := &specs[i]
		c := sv.children.Get(next.ID)
		if c == nil || c.Spec.ReplicaOf == next.ReplicaOf && next.Supervisor == nil {
			continue
		}
		spec := *c.ownSpec()
		spec.ReplicaOf = next.ReplicaOf
		if c.IsSupervisor() && !slices.Contains(tx.asCompared(c, next.Supervisor).RestartFields(*next), "supervisor") {
			spec.Supervisor = next.Supervisor
			if c.Phase != Unplaced {
				tx.adoptMembership(tx.subtree(c), next.Supervisor.Children)
			}
		}
		tx.storeSpec(sv, c, &spec)
	}
}

// leaveRollout takes a child that is being terminated out of the queue. An apply still waits until
// it is gone.
func (tx *txn) leaveRollout(sv *supervisor, c *Child) *Child {
	if !sv.awaitsApply(c) {
		return c
	}
	c = tx.editChild(sv, c)
	c.Step, c.Part, c.Swap = nil, PartReplaced, tx.swap(c)
	return c
}

// finishRollout records the outcome of a rollout; p is nil on success.
func (tx *txn) finishRollout(sv *supervisor, p *sup.Problem) {
	if !sv.record.rolling() {
		return
	}
	r := tx.editRollout(sv)
	r.Stepping, r.Key, r.EndedAt = false, "", tx.wall
	sv.steps = nil
	switch {
	case p == nil:
		r.Status, r.Done = sup.RolloutSucceeded, max(r.Total-r.Skipped, 0)
		if r.Kind == sup.RolloutApply {
			tx.clearNestedFailures(sv)
		}
	case r.Cancelled:
		r.Status = sup.RolloutCancelled
	default:
		r.Status, r.Failed, r.Code = sup.RolloutFailed, p.Child, p.Code
		if below, nested := strings.CutPrefix(string(p.Supervisor), string(sv.record.Name)+"/"); nested {
			r.Failed = nestedID(sup.ChildID(below), p.Child)
		}
	}
	for c := range sv.children.All() {
		if c.inStep(StepNested) { // sv was interrupted and cannot wait
			tx.failRollout(tx.subtree(c), p)
			tx.finishRollout(tx.subtree(c), p)
		}
		if c.Step != nil {
			tx.editChild(sv, sv.children.Get(c.Key.Child)).Step = nil
		}
	}
	tx.finishSubtree(sv, p)
}
