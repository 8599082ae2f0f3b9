package fsm

import (
	"cmp"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// rolloutScan is one pass over the steps of a rollout.
type rolloutScan struct {
	dependencies
	gated      bool // some child has dependencies
	queued     []*Child
	active     int                    // turns of the rollout, except suspended ones
	suspended  int                    // turns of disconnected children
	unfinished map[sup.ChildID]uint64 // the first Order with a queued or active step, by manifest ID
	added      []*sup.ChildSpec       // new dependencies that have not been started
	survivor   *Child                 // see awaitedSibling
	paused     bool                   // a child waits for an unresponsive node
}

// advanceRollout begins the turns that the limits and dependencies allow now.
func (tx *txn) advanceRollout(sv *supervisor) {
	if sv.targetSpecs() != nil {
		sv.named("") // builds the index that lists uses
	}
	canUseIndex := !sv.record.Spec.Strategy.InOrder() && !tx.fullScans && !sv.record.placing().Compose
	if canUseIndex && tx.advanceIndexed(sv) {
		return
	}
	r := tx.scanRollout(sv)
	if len(r.queued)+len(r.added)+r.active+r.suspended == 0 {
		tx.finishSteps(sv)
		return
	}
	ready, added, p := r.passGates()
	if p != nil {
		tx.failRollout(sv, p)
		return
	}
	for _, spec := range added {
		c := tx.addChild(sv, *spec)
		tx.awaitStartInApply(sv, c)
		tx.setTurn(sv, c, &Turn{Healthy: spec.Update.Healthy()}).Step = &Step{State: StepActive}
	}
	for _, class := range ready {
		tx.offerTurns(r, class...)
	}
}

// offerTurns begins the turn of each queued child that the limits allow.
func (tx *txn) offerTurns(r *rolloutScan, queued ...*Child) {
	for _, c := range queued {
		if r.paused || !r.sv.record.hasSteps() || !r.mayBegin(c) {
			continue
		}
		switch sibling := r.awaitedSibling(c); {
		case sibling == nil && tx.reliesOnUnresponsiveNode(r.sv, c):
			// Later children wait too, so that the order does not depend on the timing of heartbeats.
			r.paused, tx.applied.AwaitsHeartbeat = true, true
		case sibling == nil:
			if tx.beginTurn(r.sv, c) {
				r.active++
			}
		case tx.has(feature.LastReplica) && tx.needsOperator(sibling):
			tx.failRollout(r.sv, tx.lastReplicaProblem(c, sibling))
		}
	}
}

// reliesOnUnresponsiveNode reports whether c must wait for a sibling once those on unresponsive nodes
// are not trusted to serve. A forced rollout does not wait.
func (tx *txn) reliesOnUnresponsiveNode(sv *supervisor, c *Child) bool {
	return tx.unresponsive != nil && !sv.record.Rollout.Force && tx.awaitedSibling(sv, c, tx.unresponsive) != nil
}

// needsOperator reports whether a rollout would wait in vain for a replica to serve.
func (s *State) needsOperator(c *Child) bool {
	return !c.inStep(StepQueued) && s.outlook(c) >= outlookFailing
}

// targetSpecs returns the children of the manifest that is being applied in turns, if any.
func (sv *supervisor) targetSpecs() []sup.ChildSpec {
	if !sv.inRollingUpdate() {
		return nil
	}
	return sv.record.Op.Next.Children
}

func (tx *txn) scanRollout(sv *supervisor) *rolloutScan {
	r := &rolloutScan{dependencies: tx.dependenciesOf(sv), unfinished: map[sup.ChildID]uint64{}}
	needed, heirs := map[sup.ChildID]bool{}, map[sup.ChildID]bool{}
	next := sv.targetSpecs()
	for i := range next {
		for _, id := range next[i].After {
			needed[id] = true
		}
	}
	for _, id := range sv.servicesToAddFirst() {
		needed[id] = true
	}
	gated := len(needed)+sv.replicas.dependents > 0
	r.gated = gated
	for c := range sv.children.All() {
		spec := c.Spec
		switch {
		case c.Step == nil || c.inStep(StepDone):
			continue
		case c.inStep(StepQueued):
			r.queued = append(r.queued, c)
			if gated {
				spec, heirs[c.Step.Heir] = sv.stepTarget(c), true
			}
		case c.Turn.Suspended:
			r.suspended++
		default:
			r.active++
		}
		if gated && c.Why == WhyChange && c.Part == PartStarts {
			spec, heirs[c.Step.Heir] = sv.stepTarget(c), true
		}
		if gated && spec != nil && r.unfinished[spec.ManifestID()] == 0 {
			r.unfinished[spec.ManifestID()] = c.Order
		}
	}
	if !gated {
		return r
	}
	for i := range next {
		spec := &next[i]
		if !needed[spec.ManifestID()] || heirs[spec.ID] {
			continue
		}
		if c := sv.children.Get(spec.ID); c == nil || c.Part == PartGone {
			r.added, r.unfinished[spec.ManifestID()] = append(r.added, spec), sv.record.NextOrder+1
		}
	}
	return r
}

// servicesToAddFirst returns the new services of a project that precede the next one to be replaced. Its
// health check may need them, although it does not wait for theirs.
func (sv *supervisor) servicesToAddFirst() (ids []sup.ChildID) {
	if !sv.record.placing().Compose {
		return nil
	}
	for _, spec := range sv.targetSpecs() {
		isPlainService := spec.Schedule == nil && spec.Restart != sup.Temporary && !spec.PerNode
		switch c := sv.children.Get(spec.ID); {
		case c != nil && c.inStep(StepQueued):
			return ids
		case c == nil && isPlainService && len(sv.replicas.members[spec.ReplicaOf]) == 0:
			ids = append(ids, spec.ManifestID())
		}
	}
	return nil
}

// The order in which queued children get turns (S53).
const (
	classFailing = iota
	classRunning
	classDisconnected
	turnClasses
)

// passGates returns the queued children and new dependencies whose own dependencies are finished
// and available, or a problem if one of those has failed.
func (r *rolloutScan) passGates() (ready [turnClasses][]*Child, added []*sup.ChildSpec, p *sup.Problem) {
	open := func(spec *sup.ChildSpec, order uint64) bool {
		ok := true
		for _, id := range spec.After {
			// A restart waits only for earlier children, since stored specs may form a cycle.
			if first := r.unfinished[id]; first != 0 {
				ok = ok && first >= order && r.sv.record.restarting()
			} else if dep := r.get(id); dep.state != depReady {
				if ok = false; dep.state == depFailed && p == nil {
					p = r.problem(spec.ID, dep.child)
				}
			}
		}
		return ok
	}
	for _, spec := range r.added {
		if open(spec, 0) && r.sv.children.Get(spec.ID) == nil {
			added = append(added, spec)
		}
	}
	waiting := map[sup.ChildID]bool{} // a set that waits does not scale down either
	for _, c := range r.queued {
		next := c.Spec
		if r.gated && !r.sv.record.simple() { // templates have no dependencies, and making their specs is costly
			next = r.sv.stepTarget(c)
		}
		switch {
		case next == nil && waiting[c.Spec.ManifestID()], next != nil && !open(next, c.Order):
			waiting[c.Spec.ManifestID()] = true
		case r.s.unreachable(c):
			ready[classDisconnected] = append(ready[classDisconnected], c)
		case c.Phase == Running && !c.Unready():
			ready[classRunning] = append(ready[classRunning], c)
		default:
			ready[classFailing] = append(ready[classFailing], c)
		}
	}
	return ready, added, p
}

// mayBegin applies the limits of S49, S51 and S53 to a queued child.
func (r *rolloutScan) mayBegin(c *Child) bool {
	s, sv := r.s, r.sv
	if sv.record.Spec.Strategy.InOrder() {
		return r.active+r.suspended+sv.busy()+sv.dues == 0 && sv.record.Op.Down == 0
	}
	switch {
	case sv.letsJobFinish(c):
		return false
	case s.unreachable(c):
		return r.active+r.suspended == 0 && !s.isLost(c)
	case c.isDown(), c.Phase != Running && (c.Step.Urgent || c.Turn != nil):
		return true
	case r.atOverallLimit(c):
		return false
	case c.Spec.ReplicaOf == "":
		return true
	}
	return sv.freeTurns(c) > 0
}

// letsJobFinish reports whether c is a job in progress that a rollout waits for. It does not wait if
// a new project is stuck in the job.
func (sv *supervisor) letsJobFinish(c *Child) bool {
	return c.Phase == Placed && c.Spec.IsJob() && (c.Started() || !sv.isService(c))
}

// awaitedSibling is State.awaitedSibling for a queued child. The replicas that a set loses all wait
// for the same sibling, which is looked up once.
func (r *rolloutScan) awaitedSibling(c *Child) *Child {
	switch {
	case r.sv.record.Rollout.Force:
		return nil
	case !r.sv.scalesDown(c):
		return r.s.awaitedSibling(r.sv, c, nil)
	case !r.s.has(feature.LastReplica) || !r.s.serves(c):
		return nil
	case r.survivor == nil || r.survivor.Spec.ReplicaOf != c.Spec.ReplicaOf:
		r.survivor = r.s.awaitedSibling(r.sv, c, nil)
	}
	return r.survivor
}

// atOverallLimit reports whether the supervisor's limit on turns (S49) holds back the queued child c.
func (r *rolloutScan) atOverallLimit(c *Child) bool {
	return r.active >= max(r.sv.maxConcurrent(), c.Step.Update.Parallel(0))
}

// stepTarget returns the spec that is to run in the place of a child, or nil if it is removed.
func (sv *supervisor) stepTarget(c *Child) *sup.ChildSpec {
	switch {
	case sv.record.restarting():
		return c.ownSpec()
	case c.Step.Subtree != nil:
		return c.Step.Subtree
	case sv.record.simple():
		return sv.successor(c)
	}
	return sv.named(cmp.Or(c.Step.Heir, c.Key.Child))
}

// beginTurn begins to replace a queued child and reports whether it now holds a turn.
func (tx *txn) beginTurn(sv *supervisor, c *Child) bool {
	restart, next := sv.record.restarting(), sv.stepTarget(c)
	if restart && !tx.restartable(c) || tx.skipsMember(sv, c, next) {
		tx.skipRestart(sv, c)
		return false
	}
	t := &Turn{Set: c.Spec.ReplicaOf, Healthy: max(c.Step.Update.Healthy(), sv.record.Rollout.Healthy), Node: c.Node}
	switch {
	case (restart || c.Step.Subtree != nil) && tx.canRollInside(c):
		return tx.beginSubtree(sv, c, t)
	case !restart && !sv.inRollingUpdate():
		tx.failRollout(sv, subtreeInterrupted(c.Key))
		return false
	case next != nil && tx.available(c, 0):
		if p := tx.checkPlaceable(sv, c, next, "with its new spec"); p != nil {
			t.InPlace = tx.fitsInPlace(c, next)
			switch {
			case t.InPlace:
			case c.Spec.ReplicaOf != "" && !c.IsSupervisor() && tx.Node(c.Node).Leaving(): // it is about to be pending
				return false
			case restart:
				tx.skipRestart(sv, c)
				return false
			default:
				tx.failRollout(sv, p)
				return false
			}
		}
	}
	c = tx.setTurn(sv, c, t)
	tx.setMoveTarget(c, "")
	step := tx.setStepState(sv, c, StepActive)
	if restart {
		tx.restartInTurn(sv, c)
		return true
	}
	c.Swap = tx.swap(c)
	c.Swap.Heir, step.Previous = step.Heir, c.Swap
	tx.replaceInTurn(sv, tx.cancelStart(sv, c))
	return true
}

// inheritTurn passes the turn and step of a removed child to the child that takes its place.
func (tx *txn) inheritTurn(sv *supervisor, heir, from *Child) {
	tx.setTurn(sv, heir, from.Turn).Step = from.Step
}
