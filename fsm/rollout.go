package fsm

import (
	"slices"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A rollout is an apply to a running supervisor, or a restart of a supervisor or replica set. It
// gives each affected child a Step. A queued child is supervised as usual, with its old spec, until
// advanceRollout gives it a turn. A group strategy applies a manifest without steps, unless the
// only change is inside one sub-supervisor.

// Rollout is a supervisor's current or most recent rollout. It is immutable.
type Rollout struct {
	ID        uint64            `cbor:"1,keyasint"`
	Kind      sup.RolloutKind   `cbor:"2,keyasint"`
	Status    sup.RolloutStatus `cbor:"3,keyasint"`
	Set       sup.ChildID       `cbor:"4,keyasint,omitempty"`
	Total     int               `cbor:"5,keyasint,omitempty"`
	Done      int               `cbor:"6,keyasint,omitempty"`
	Skipped   int               `cbor:"7,keyasint,omitempty"`
	Failed    sup.ChildID       `cbor:"8,keyasint,omitempty"`
	Code      sup.Code          `cbor:"9,keyasint,omitempty"`
	StartedAt int64             `cbor:"10,keyasint,omitempty"` // wall time, Unix ns
	EndedAt   int64             `cbor:"11,keyasint,omitempty"`

	// Healthy is a lower bound on every child's min_healthy_time.
	Healthy sup.Duration `cbor:"12,keyasint,omitempty"`
	// Stepping is set until all steps are done or the rollout halts.
	Stepping bool `cbor:"13,keyasint,omitempty"`
	// Halted is set by a failure or cancellation: no further turn begins.
	Halted    bool `cbor:"14,keyasint,omitempty"`
	Cancelled bool `cbor:"15,keyasint,omitempty"`
	// Adopted is set once the settings and order of the manifest are in effect.
	Adopted bool `cbor:"16,keyasint,omitempty"`
	// Subtrees is the number of children in StepNested.
	Subtrees int `cbor:"17,keyasint,omitempty"`
	// Key is the idempotency key of a restart, by which its caller cancels it.
	Key string `cbor:"18,keyasint,omitempty"`
}

// StepState is the progress of one child in a rollout.
type StepState uint8

// The states of a Step.
const (
	StepQueued StepState = 1 // waits for its turn
	StepActive StepState = 2 // holds a turn
	StepNested StepState = 3 // holds a turn while the rollout continues in its own children
	StepDone   StepState = 4 // is on the target version; if it is a replica, a crash fails the rollout
)

// Step is a child's share of a running rollout. It is immutable.
type Step struct {
	State StepState `cbor:"1,keyasint"`
	// Urgent is set if the child was not running when the rollout began (S53).
	Urgent bool `cbor:"2,keyasint,omitempty"`
	// Heir is the new child that replaces a child that the manifest removes.
	Heir sup.ChildID `cbor:"3,keyasint,omitempty"`
	// Update is the policy that applies to a queued child.
	Update *sup.Update `cbor:"4,keyasint,omitempty"`
	// Previous is restored if the replacement crashes.
	Previous *Swap `cbor:"5,keyasint,omitempty"`
	// Subtree is the new spec of a sub-supervisor that can be updated without stopping it.
	Subtree *sup.ChildSpec `cbor:"6,keyasint,omitempty"`
}

func (rec *Supervisor) rolling() bool {
	return rec.Rollout != nil && rec.Rollout.Status == sup.RolloutRunning
}

func (rec *Supervisor) hasSteps() bool { return rec.rolling() && rec.Rollout.Stepping }

// awaitsRollout reports whether steps or sub-supervisors keep the operation from ending.
func (rec *Supervisor) awaitsRollout() bool {
	return rec.rolling() && (rec.Rollout.Stepping || rec.Rollout.Subtrees > 0)
}

func (c *Child) inStep(state StepState) bool { return c.Step != nil && c.Step.State == state }

// awaitsApply reports whether an apply has yet to replace or remove c.
func (sv *supervisor) awaitsApply(c *Child) bool { return c.inStep(StepQueued) && sv.inRollingUpdate() }

func (tx *txn) editRollout(sv *supervisor) *Rollout {
	rec := tx.edit(sv)
	rec.Rollout = new(*rec.Rollout)
	return rec.Rollout
}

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

// countProgress counts one finished child, at every level of the rollout.
func (tx *txn) countProgress(sv *supervisor) {
	for ; sv != nil && sv.record.rolling(); sv, _ = tx.rolloutParent(sv) {
		r := tx.editRollout(sv)
		r.Done = min(r.Done+1, r.Total)
	}
}

// beginApplyRollout records the rollout of the apply that has just become sv's operation. It
// takes over the children in parts that are replaced in turns, and removes them from parts.
func (tx *txn) beginApplyRollout(sv *supervisor, parts map[sup.ChildID]Part, subtrees map[sup.ChildID]*sup.ChildSpec) {
	op := sv.record.Op
	var heirs []sup.ChildID
	for _, id := range addedChildren(op.Changes) {
		if op.Singly && sv.children.Get(id) == nil && !sv.named(id).IsJob() && sv.named(id).Schedule == nil {
			heirs = append(heirs, id)
		}
	}
	op.Changes = tx.withSubtreeChanges(sv, op.Next, op.Changes, subtrees)
	r := Rollout{Kind: sup.RolloutApply, Stepping: op.Singly || len(subtrees) > 0}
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
		if parts[id] == PartGone && len(heirs) > 0 {
			c.Step.Heir, heirs = heirs[0], heirs[1:]
			sv.record.Rollout.Total-- // one replacement, listed as a stop and a start
		}
		if next := tx.stepTarget(sv, c); next != nil {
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

// finishSteps runs when every step has succeeded. Only then does an apply remove scheduled and
// passive children: they are in service even while down, so a failed apply must leave them alone.
func (tx *txn) finishSteps(sv *supervisor) {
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
		spec := *c.Spec
		spec.ReplicaOf = next.ReplicaOf
		if c.IsSupervisor() && !slices.Contains(spec.RestartFields(*next), "supervisor") {
			spec.Supervisor = next.Supervisor
			if c.Phase != Unplaced {
				tx.adoptMembership(tx.subtree(c), next.Supervisor.Children)
			}
		}
		tx.storeSpec(sv, c, &spec)
	}
}

// adoptPolicies gives children the update and after of a manifest, which need no restart.
func (tx *txn) adoptPolicies(sv *supervisor, specs []sup.ChildSpec) {
	tx.editRollout(sv).Adopted = true
	for i := range specs {
		next := &specs[i]
		if c := sv.children.Get(next.ID); c != nil && (c.Spec.Update != nil || next.Update != nil || len(c.Spec.After)+len(next.After) > 0) {
			spec := *c.Spec
			spec.Update, spec.After = next.Update, next.After
			tx.storeSpec(sv, c, &spec)
		}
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

// maxCurrent bounds RolloutInfo.Current.
const maxCurrent = 16

// Info returns the rollout as users see it, without Current.
func (r *Rollout) Info() sup.RolloutInfo {
	i := sup.RolloutInfo{
		ID: r.ID, Kind: r.Kind, Status: r.Status, Set: r.Set, Total: r.Total, Done: r.Done, Skipped: r.Skipped,
		Failed: r.Failed, Code: r.Code, StartedAt: time.Unix(0, r.StartedAt).UTC(),
	}
	if r.Status != sup.RolloutRunning {
		i.EndedAt = new(time.Unix(0, r.EndedAt).UTC())
	}
	return i
}

func (s *State) rolloutInfo(sv *supervisor) *sup.RolloutInfo {
	if sv.record.Rollout == nil {
		return nil
	}
	i := new(sv.record.Rollout.Info())
	if !sv.record.rolling() {
		return i
	}
	for _, c := range sv.unsettledFrom(0) {
		switch {
		case c == nil:
		case c.inStep(StepNested) && s.subtree(c).record.rolling():
			for _, id := range s.rolloutInfo(s.subtree(c)).Current {
				i.Current = append(i.Current, nestedID(c.Key.Child, id))
			}
		case c.Part != 0 || c.inStep(StepActive):
			i.Current = append(i.Current, c.Key.Child)
		}
		if len(i.Current) >= maxCurrent {
			i.Current = i.Current[:maxCurrent]
			break
		}
	}
	return i
}
