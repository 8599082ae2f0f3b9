package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// The second phase of an apply begins when the old children have stopped or been replaced. The supervisor
// adopts the settings and the order of the manifest, and starts the children that are still missing.

// adoptManifest ends the first phase of an apply: the new manifest takes effect, also for running
// children.
func (tx *txn) adoptManifest(sv *supervisor) {
	rec, op := tx.edit(sv), tx.editOp(sv)
	next := *op.Next
	op.Next, op.Cursor = nil, 0
	oldTemplate, oldSelector := rec.Spec.ChildTemplate, rec.selector()
	spec := next
	spec.Children = nil
	if spec.Name.Depth() > 1 {
		spec.Name = "" // the spec of a sub-supervisor has no name
	}
	rec.Spec = &spec
	if rec.rolling() {
		tx.adoptPolicies(sv, next.Children)
	}
	rec.Stamps = fitRestartTimes(rec.Stamps, rec.intensity(), tx.clock)
	if rec.hasTemplate() {
		tx.applyTemplate(sv, len(oldTemplate.Args))
	} else {
		tx.adoptChildren(sv, next.Children)
	}
	if rec.selector() != oldSelector {
		tx.passSelector(sv)
	}
	tx.updateNames(sv, &next)
}

// fitRestartTimes returns the newest times of counted restarts that a changed intensity has room for. The
// times of delayed restarts lie in the future, and are kept only if the intensity still delays restarts.
func fitRestartTimes(times []int64, intensity sup.Intensity, now int64) []int64 {
	for !intensity.Waits() && len(times) > 0 && times[len(times)-1] > now {
		times = times[:len(times)-1]
	}
	excess := max(len(times)-intensity.MaxRestarts, 0)
	return times[excess:]
}

// applyTemplate rebuilds stopped simple_one_for_one children from the new template. oldArgCount
// is the number of arguments that came from the old one.
func (tx *txn) applyTemplate(sv *supervisor, oldArgCount int) {
	for _, c := range sv.childrenToReplace() {
		own := make([][]byte, 0, len(c.Spec.Args)-oldArgCount)
		for _, a := range c.Spec.Args[oldArgCount:] {
			own = append(own, a)
		}
		spec := sv.record.Spec.ChildTemplate.Make(c.Key.Child, own)
		tx.restartWithSpec(sv, c, &spec)
	}
}

// adoptChildren gives the children the specs and order of a manifest, adding those that are missing.
func (tx *txn) adoptChildren(sv *supervisor, specs []sup.ChildSpec) {
	orderDiffers, i := false, 0
	for c := range sv.children.All() {
		if c.Spec.OneOff {
			continue
		}
		orderDiffers = orderDiffers || c.Key.Child != specs[i].ID
		i++
	}
	for i := range specs {
		switch c := sv.children.Get(specs[i].ID); {
		case c == nil && specs[i].Schedule != nil:
			tx.addChild(sv, specs[i])
		case c == nil:
			tx.awaitStartInApply(sv, tx.addChild(sv, specs[i]))
		case c.Schedule != nil:
			tx.updateSchedule(sv, c, &specs[i])
		case c.Part == partReplaced:
			tx.restartWithSpec(sv, c, &specs[i])
		case c.Spec.PerNode && len(c.Spec.RestartFields(specs[i])) > 0:
			// The rollout has skipped this member (skipsMember).
			tx.updateSkipped(sv, c, &specs[i])
		}
	}
	if orderDiffers {
		tx.reorder(sv, specs)
	}
}

// childrenToReplace returns the children that an apply stopped in order to restart them.
func (sv *supervisor) childrenToReplace() (children []*Child) {
	for c := range sv.children.All() {
		if c.Part == partReplaced {
			children = append(children, c)
		}
	}
	return children
}

// restartWithSpec restarts a stopped child with a new spec, without charging the restart intensity (S16).
// A child that was stopped manually only takes the spec.
func (tx *txn) restartWithSpec(sv *supervisor, c *Child, spec *sup.ChildSpec) {
	c = tx.setSpec(sv, c, spec)
	if c.Swap != nil && c.Swap.Stays {
		c.Part, c.Swap = partNone, nil
		tx.halt(sv, c)
		tx.countProgress(sv)
		return
	}
	c = tx.queueRestart(sv, c)
	tx.awaitStartInApply(sv, c)
}

// awaitStartInApply makes the apply wait for a child to start.
func (tx *txn) awaitStartInApply(sv *supervisor, c *Child) {
	tx.editChild(sv, c).Part = PartStarts
	tx.editOp(sv).Left++
}

// adoptMembership records which existing children belong to the replica sets of a manifest.
func (tx *txn) adoptMembership(sv *supervisor, specs []sup.ChildSpec) {
	for i := range specs {
		next := &specs[i]
		c := sv.children.Get(next.ID)
		if c == nil || c.Spec.OneOff || c.Spec.ReplicaOf == next.ReplicaOf && next.Supervisor == nil {
			continue
		}
		spec := *c.ownSpec()
		spec.ReplicaOf = next.ReplicaOf
		isUnchangedSubtree := c.IsSupervisor() &&
			!slices.Contains(tx.asCompared(c, next.Supervisor).RestartFields(*next), "supervisor")
		if isUnchangedSubtree {
			spec.Supervisor = next.Supervisor
			if c.Phase != Unplaced {
				tx.adoptMembership(tx.subtree(c), next.Supervisor.Children)
			}
		}
		tx.storeSpec(sv, c, &spec)
	}
}
