package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// report applies an agent's report. The slot guard accepts it only from the slot's current
// incarnation, and accepts Running only once.
func (tx *txn) report(r *Report) Result {
	if o, ok := tx.Orphan(r.Key, r.Inc); ok && r.Kind.Final() {
		tx.forgetOrphan(o)
		return Result{Status: OK}
	}
	sv := tx.supervisors.Get(r.Key.Supervisor)
	if sv == nil {
		return stale()
	}
	c := sv.children.Get(r.Key.Child)
	if !tx.holdsSlot(r.Inc, c) {
		return stale()
	}
	if c.Inc.Gen != tx.gen { // disconnected by a Bump: only a registration or a release frees it (K12)
		return stale()
	}
	if r.Unleased && c.SurvivesDisconnect() {
		tx.unleased = c.Key
		defer func() { tx.unleased = sup.Key{} }()
	}
	if r.Cause != "" && tx.has(feature.ReportedCauses) {
		tx.explained = r
		defer func() { tx.explained = nil }()
	}
	if (r.Unreadable || r.Undecodable && c.Started()) && tx.has(feature.LastingState) {
		defer tx.noteRefusal(c.Node, &Refusal{Child: c.Key, Session: c.Session}) // after inferRunning, which would clear it
	}
	switch r.Kind {
	case ReportRunning:
		if c.Phase != Placed {
			return stale()
		}
		tx.markRunning(sv, c, r.PID)
	case ReportEnded, ReportMoved:
		reason := r.Reason
		if !reason.Valid() {
			reason = sup.ExitError
		}
		// The actor found its saved state unreadable after its init.
		if r.Kind == ReportEnded && r.Unfit && tx.has(feature.StateRefusal) {
			c = tx.inferRunning(sv, c)
			if sv.waitsForFitNode(c) {
				tx.awaitFitNode(sv, c, r.Detail)
				break
			}
		}
		if r.Kind == ReportEnded && r.RolledBack && tx.has(feature.Rollbacks) {
			c = tx.inferRunning(sv, c)
			if tx.rollBack(sv, c, r.Detail) {
				break
			}
		}
		if r.Kind == ReportMoved && c.Phase != Stopping {
			tx.stopSlot(sv, c, WhyMove) // the report has overtaken the Move, or the Move was lost with its leader
			c = sv.children.Get(c.Key.Child)
		}
		tx.exited(sv, c, reason, r.Detail, r.Output)
	case ReportInitFailed:
		tx.initFailed(sv, c, r)
	case ReportHanging:
		if c.Hanging {
			return stale()
		}
		tx.markHanging(sv, c)
	case ReportReadiness:
		superseded := c.Readiness != nil && r.Seq <= c.Readiness.Seq
		startIsOver := r.Start != nil && c.Phase != Placed
		if superseded || startIsOver {
			return stale()
		}
		tx.setReadiness(sv, c, r)
		if r.Start != nil { // a queued correction may have waited for this start to begin, or to be overdue
			tx.correctStart(tx.supervisors.Get(TopLevel(c.Key.Supervisor)))
		}
	default:
		panic("fsm: report: unknown kind")
	}
	return Result{Status: OK}
}

// noteRefusal replaces the Refusal of node n. r may be nil.
func (tx *txn) noteRefusal(n sup.NodeName, r *Refusal) { tx.member(n).edit().Refusal = r }

// markRunning records that a child's init returned (S44). pid is the main process of a command.
func (tx *txn) markRunning(sv *supervisor, c *Child, pid int) {
	c = tx.editSlot(sv, c)
	e := sup.Event{
		Type: sup.EventChildStarted, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token(),
	}
	first, from := !c.Started(), c.LastNode
	restarted := !first && c.Schedule == nil && !c.isNewMember()
	if restarted {
		e.Type, e.Attempt = sup.EventChildRestarted, c.RestartCount
	}
	tx.emit(e)
	// A child that has never run has not migrated.
	migrated := from != c.Node && (from != "" || !tx.has(feature.ExactEvents))
	if restarted && migrated {
		tx.emit(sup.Event{
			Type: sup.EventChildMigrated, Supervisor: c.Key.Supervisor, Child: c.Key.Child, FromNode: from, ToNode: c.Node,
			Incarnation: c.Inc.Token(),
		})
	}
	c.Ran = c.IsSupervisor() // for a worker, LastNode shows that it has run
	c.Phase, c.LastNode, c.Lost, c.Avoid, c.StartedAt = Running, c.Node, 0, nil, tx.wall
	c.PID, c.InitRetry, c.Recovering, c.Woken, c.NewArgs = pid, nil, false, false, false
	if n := tx.Node(c.Node); n != nil && n.Refusal != nil && n.Refusal.Child == c.Key {
		tx.noteRefusal(c.Node, nil)
	}
	if c.Spec.Backoff != nil || tx.has(feature.StatusTimes) {
		c.Since = tx.clock
	}
	tx.countRunning(sv, c, 1)
	tx.answerStartWaiters(sv, c, nil)
	countedByStep := c.Turn != nil && (c.Step != nil && !sv.record.hasTrials() || !tx.has(feature.PartialApplies))
	if c.Part == PartStarts && !countedByStep {
		tx.countProgress(sv)
	}
	tx.finishPart(sv, c, nil)
	if first {
		tx.countInitDone(sv)
	}
}

// markHanging records that an incarnation outlived its shutdown timeout (S14). It keeps its slot,
// so no replacement starts.
func (tx *txn) markHanging(sv *supervisor, c *Child) {
	c = tx.editSlot(sv, c)
	c.Hanging = true
	tx.emit(sup.Event{
		Type: sup.EventChildHanging, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token(),
	})
}

// setReadiness takes a command out of the rotation or puts it back. A replica that becomes unready
// on the target version fails its rollout.
func (tx *txn) setReadiness(sv *supervisor, c *Child, r *Report) {
	wasUnready := c.Unready()
	c = tx.editSlot(sv, c)
	c.Readiness = &Readiness{Seq: r.Seq, Unready: truncate(r.Detail, MaxDetail)}
	if r.Start != nil {
		c.Readiness.Start = new(*r.Start)
		c.Readiness.Start.LastProbe = truncate(r.Start.LastProbe, MaxDetail)
	}
	if c.Unready() == wasUnready {
		return
	}
	e := sup.Event{Type: sup.EventChildUnready, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token()}
	if wasUnready {
		e.Type = sup.EventChildReady
	}
	tx.emit(e)
	if why := c.Readiness.Unready; !wasUnready && (c.inStep(stepActive) || tx.isMonitored(c)) {
		tx.failRollout(sv, &sup.Problem{
			Code: sup.CodeInitFailed, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Reason: why,
			Detail: fmt.Sprintf("child %s started and then became unready: %s", c.Key, why),
		})
	}
}

// inferRunning applies a Running report that an exit has overtaken. A failed init would have been
// reported as such.
func (tx *txn) inferRunning(sv *supervisor, c *Child) *Child {
	if c.Phase != Placed {
		return c
	}
	tx.markRunning(sv, c, 0) // the PID is not known
	if !c.IsSupervisor() {   // a sub-supervisor's tree is already gone and must not be stopped again
		tx.advanceAll() // as if the Running report had come first
	}
	return sv.children.Get(c.Key.Child)
}

// exited handles the exit of an incarnation and records its last output.
func (tx *txn) exited(sv *supervisor, c *Child, reason sup.ExitReason, detail, lastOutput string) {
	if reason != sup.ExitNodeDown {
		c = tx.inferRunning(sv, c)
	}
	wasStopping := c.Phase == Stopping
	if reason == sup.ExitNodeDown && !wasStopping {
		tx.freeLost(sv, []*Child{c}, detail, byFailure, nil)
		return
	}
	action, since := sv.exitActionOf(c, reason, otherExit), c.Since
	// The retries of a message or an alarm have their own backoff, so a crash on either is not counted.
	announced := c.announcedCrash() || tx.hasDueMessage(c.Key, tx.agreed)
	c = tx.free(sv, c, reason, detail)
	c.LastExit.Output = lastOutput
	if wasStopping { // notify the requests that wait for the stop
		tx.stoppedSlot(sv, c)
		return
	}
	if action == exitRemove {
		tx.retainFinishedKey(sv, c)
	}
	switch {
	case tx.failRolloutOnExit(sv, c, action, nil): // the child has been reverted
	case announced && action == exitCrash:
		tx.restartGroup(sv, tx.restartPaced(sv, c, since))
	default:
		tx.runExitAction(sv, c, action, nil, nil)
	}
}

// initFailed fails a first start (S12, S31) or counts a crash during a restart (S18). If the node or its
// program is at fault, another node is tried, and a child that has run before waits until some node can
// start it.
func (tx *txn) initFailed(sv *supervisor, c *Child, r *Report) {
	detail, unfit, undecodable := r.Detail, r.Unfit, tx.reportsUndecodable(r)
	switch {
	case c.Phase == Stopping:
		tx.stoppedSlot(sv, tx.free(sv, c, sup.ExitError, detail))
		return
	case (unfit || undecodable) && tx.hasUntriedNode(sv, c):
		avoid, exit := tx.triedNodes(c), c.LastExit
		c = tx.free(sv, c, sup.ExitError, detail)
		if c.Schedule != nil {
			c = tx.retryElsewhere(sv, c)
		} else {
			c = tx.queueStart(sv, c)
		}
		c.Avoid, c.LastExit = avoid, exit
		return
	case c.NewArgs && c.Part == partNone && c.Step == nil && !sv.record.stopping():
		p := tx.initFailedProblem(c.Key, c.Node, truncate(detail, MaxDetail))
		c = tx.free(sv, c, sup.ExitError, detail)
		tx.revertArguments(sv, c)
		tx.answerStartWaiters(sv, tx.queueRecovery(sv, c), explained(p, "; the key starts again without the arguments"))
		return
	case undecodable && tx.waitsForDecoder(sv, c):
		tx.awaitDecoder(sv, c, r)
		return
	case unfit && tx.retriesUnfitStart(sv, c):
		tx.awaitFitNode(sv, c, detail)
		return
	}
	tx.startFailed(sv, c, tx.initFailedProblem(c.Key, c.Node, truncate(detail, MaxDetail)), detail)
}

// retriesUnfitStart reports whether a start that failed through the fault of its node is retried later,
// without counting as a crash.
func (s *State) retriesUnfitStart(sv *supervisor, c *Child) bool {
	if !s.has(feature.UnfitNodes) || c.Phase != Placed {
		return false
	}
	return sv.exitActionOf(c, sup.ExitError, failedInit) == exitCrash || s.has(feature.StateRefusal) && sv.waitsForFitNode(c)
}

// awaitFitNode frees the slot of a child that its node cannot run, and retries it later. If it was
// running, its group restarts as after the loss of a node.
func (tx *txn) awaitFitNode(sv *supervisor, c *Child, detail string) {
	p, avoid := tx.initFailedProblem(c.Key, c.Node, truncate(detail, MaxDetail)), tx.triedNodes(c)
	withGroup := c.Phase == Running && sv.exitActionOf(c, sup.ExitError, otherExit) == exitCrash
	c = tx.free(sv, c, sup.ExitError, detail)
	if tx.failRolloutOnExit(sv, c, exitCrash, p) {
		return
	}
	c = tx.retryUnfit(sv, c, avoid)
	tx.answerStartWaiters(sv, c, explained(p, tx.text("; it will be retried")))
	if withGroup {
		tx.restartGroup(sv, c)
	}
}

// retryUnfit queues a later start of a child that no node could run.
func (tx *txn) retryUnfit(sv *supervisor, c *Child, avoid []sup.NodeName) *Child {
	c = tx.queueRecovery(sv, c, avoid...)
	tx.applyBackoff(c, c.Spec.Backoff)
	if c.Spec.Backoff == nil {
		c.NotBefore = tx.clock + unfitWait
	}
	return c
}

// waitsForFitNode reports whether a child whose node cannot read its state is retried without
// counting a crash. That includes temporary children, whose removal would delete the state.
func (sv *supervisor) waitsForFitNode(c *Child) bool {
	if c.Kept == nil || c.Phase == Stopping {
		return false
	}
	action := sv.exitActionOf(c, sup.ExitError, failedInit)
	return action == exitCrash || action == exitRemove
}

// startFailed frees a slot whose start failed with p.
func (tx *txn) startFailed(sv *supervisor, c *Child, p *sup.Problem, detail string) {
	action, tried := sv.exitActionOf(c, sup.ExitError, failedInit), tx.triedNodes(c)
	recovers := c.Recovering && !c.IsSupervisor() && (action == exitCrash || action == exitRemove)
	if recovers {
		action = exitCrash
	}
	c = tx.free(sv, c, sup.ExitError, detail)
	switch {
	case tx.failRolloutOnExit(sv, c, action, p): // the child has been reverted
	case action == exitCrash && tx.restKey(sv, c, tried, p): // the child has become passive, or is retried later
	case recovers:
		tx.answerStartWaiters(sv, tx.retryUncounted(sv, c, tried), explained(p, "; it will be retried"))
	default:
		tx.runExitAction(sv, c, action, tried, p)
	}
}

// triedNodes returns the nodes to avoid after a failed start: those tried since the child last ran,
// including its current node. The list begins anew when a node is tried a second time.
func (s *State) triedNodes(c *Child) []sup.NodeName {
	if !s.has(feature.UnfitNodes) || slices.Contains(c.Avoid, c.Node) {
		return []sup.NodeName{c.Node}
	}
	return append(slices.Clone(c.Avoid), c.Node)
}

// maxUnfit limits how many nodes are tried before a start counts as failed.
const maxUnfit = 16

// unfitWait is how long a child without a backoff waits when no node can start it.
const unfitWait = int64(2 * time.Second)

// hasUntriedNode reports whether the failed start of c is to be repeated on an eligible node that it has
// not tried. The search ends after maxUnfit nodes, or once a node has been tried twice.
func (s *State) hasUntriedNode(sv *supervisor, c *Child) bool {
	tried := s.triedNodes(c)
	searchIsOver := len(tried) <= len(c.Avoid) || len(tried) >= maxUnfit
	if !s.has(feature.UnfitNodes) || c.Phase != Placed || searchIsOver {
		return false
	}
	if !sv.exitActionOf(c, sup.ExitError, failedInit).allowsAnotherNode() {
		return false
	}
	for n := range s.Nodes() {
		if !slices.Contains(tried, n.Name) && s.Ineligible(c, n) == "" {
			return true
		}
	}
	return false
}

// stoppedSlot performs the action for which a slot was stopped, now that it is free.
func (tx *txn) stoppedSlot(sv *supervisor, c *Child) {
	action, why := sv.exitActionAfterStop(c), c.Why
	c = tx.editChild(sv, c)
	c.Why = whyNone
	if why == WhyTerminate {
		tx.runExitAction(sv, c, action, nil, tx.terminated(c.Key))
		return
	}
	if action != exitWithSupervisor {
		c = tx.answerStops(sv, c)
	}
	tx.runExitAction(sv, c, action, nil, nil)
}

// freeLost frees slots whose node or guardian died, in one decision (S23) that does not count towards the
// restart intensity (S16, S24). failed is byFailure, or byLeave for a graceful leave (S22). crash
// identifies the code that crashed the node, or is nil.
func (tx *txn) freeLost(sv *supervisor, slots []*Child, why string, failed bool, crash *sup.Crash) {
	var first *Child // the first child that restarts because of the loss
	restarts := uint64(0)
	for _, slot := range slots {
		c := sv.children.Get(slot.Key.Child) // handling an earlier loss may have changed the record
		node, wasStopping := c.Node, c.Phase == Stopping
		crashedNode := tx.blames(crash, c)
		action := sv.exitActionOf(c, sup.ExitNodeDown, otherExit)
		if crashedNode {
			c = tx.suspect(sv, c, c.Inc)
		}
		delayed := crashedNode || failed && tx.staysSuspect(c)
		c = tx.free(sv, c, sup.ExitNodeDown, why)
		switch {
		case wasStopping && tx.onHold:
			// Nothing is acknowledged before Released, so Why keeps the deferred stop.
		case wasStopping:
			tx.stoppedSlot(sv, c)
		case action == exitRestart && !c.Started() && tx.lostAtStart(sv, c) > maxLostAtStart:
			tx.abandonStart(sv, c, tx.initFailedProblem(c.Key, node, string(sup.ExitNodeDown)))
		case action == exitRestart || action == exitCrash:
			if failed && action == exitCrash {
				c = tx.queueRecovery(sv, c, node)
			} else {
				c = tx.queueRestart(sv, c, node)
			}
			if delayed {
				tx.delaySuspect(c)
			}
			if action == exitRestart {
				continue
			}
			if _, alone := sv.record.Spec.Strategy.Reach(c.Order); first == nil || alone {
				restarts++ // a group counts as one restart
			}
			if first == nil {
				first = c
			}
		default:
			tx.runExitAction(sv, c, action, nil, nil)
		}
	}
	if first == nil || sv.record.stopping() {
		return // the end of a significant child among them stops the supervisor: nothing restarts (S38)
	}
	if failed {
		rec := tx.edit(sv)
		rec.TotalRestarts += restarts
		rec.NodeFailureRestarts += restarts
	}
	tx.restartGroup(sv, first)
}

// lostAtStart counts consecutive node failures during a child's first start. They fail the start
// only if a request is waiting for it (S16).
func (tx *txn) lostAtStart(sv *supervisor, c *Child) uint8 {
	if tx.isRestartingSubtree(sv) {
		c.Lost = 0
	}
	c.Lost++
	return c.Lost
}
