package fsm

import (
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// report applies an agent's report. The slot guard accepts it only from the slot's current
// incarnation, and accepts Running only once.
func (s *State) report(r *Report) Result {
	if o, ok := s.Orphan(r.Key, r.Inc); ok && r.Kind.Final() {
		s.forgetOrphan(o)
		return Result{Status: OK}
	}
	sv := s.supervisors.get(r.Key.Supervisor)
	if sv == nil {
		return stale()
	}
	c := sv.children.get(r.Key.Child)
	if c == nil || c.Inc.IsZero() || c.Inc != r.Inc || s.isLost(c) { // a free slot has none, and a supervisor's never has
		return stale()
	}
	if c.Inc.Gen != s.gen { // disconnected by a Bump: only a registration or a release frees it (K12)
		return stale()
	}
	if r.Unleased && survivesDisconnect(c) {
		s.turn.unleased = c.Key
		defer func() { s.turn.unleased = sup.Key{} }()
	}
	switch r.Kind {
	case ReportRunning:
		if c.Phase != Placed {
			return stale()
		}
		s.markRunning(sv, c, r.PID)
	case ReportEnded, ReportMoved:
		reason := r.Reason
		if !reason.Valid() {
			reason = sup.ExitError
		}
		if r.Kind == ReportMoved && c.Phase != Stopping {
			s.stopSlot(sv, c, WhyMove) // the report has overtaken the Move, or the Move was lost with its leader
			c = sv.children.get(c.Key.Child)
		}
		s.exited(sv, c, reason, r.Detail, r.Output)
	case ReportInitFailed:
		s.initFailed(sv, c, r.Detail, r.Unfit)
	case ReportHanging:
		if c.Hanging {
			return stale()
		}
		s.markHanging(sv, c)
	default:
		panic("fsm: report: unknown kind")
	}
	return Result{Status: OK}
}

// markRunning records that a child's init returned (S44). pid is the main process of a command.
func (s *State) markRunning(sv *supervisor, c *Child, pid int) {
	c = s.editChild(sv, c)
	s.note(c)
	e := sup.Event{
		Type: sup.EventChildStarted, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token(),
	}
	first, from := !c.Started(), c.LastNode
	restarted := !first && c.Schedule == nil
	if restarted {
		e.Type, e.Attempt = sup.EventChildRestarted, c.RestartCount
	}
	s.emit(e)
	if restarted && from != c.Node && (from != "" || s.version < 2) { // a child that never ran has not migrated
		s.emit(sup.Event{
			Type: sup.EventChildMigrated, Supervisor: c.Key.Supervisor, Child: c.Key.Child, FromNode: from, ToNode: c.Node,
			Incarnation: c.Inc.Token(),
		})
	}
	c.Ran = c.IsSupervisor()
	c.Phase, c.LastNode, c.Lost, c.Avoid, c.StartedAt = Running, c.Node, 0, nil, s.wall
	c.PID = pid
	if c.Spec.Backoff != nil || s.version >= 2 {
		c.Since = s.clock
	}
	s.countRunning(sv, c, 1)
	s.answerStartWaiters(sv, c, nil)
	if c.Part == PartStarts && c.Turn == nil {
		s.countProgress(sv)
	}
	s.finishPart(sv, c, nil)
	if first {
		s.countInitDone(sv)
	}
}

// markHanging records that an incarnation outlived its shutdown timeout (S14). It keeps its slot,
// so no replacement starts.
func (s *State) markHanging(sv *supervisor, c *Child) {
	c = s.editChild(sv, c)
	s.note(c)
	c.Hanging = true
	s.emit(sup.Event{
		Type: sup.EventChildHanging, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token(),
	})
}

// exited handles the exit of an incarnation and records its last output.
func (s *State) exited(sv *supervisor, c *Child, reason sup.ExitReason, detail, said string) {
	if c.Phase == Placed && reason != sup.ExitNodeDown {
		// The exit overtook the Running report. A failed init would have been reported as such.
		s.markRunning(sv, c, 0)
		if !c.IsSupervisor() { // a sub-supervisor's tree is already gone and must not be stopped again
			s.advanceAll() // as between two reports
		}
		c = sv.children.get(c.Key.Child)
	}
	stopped := c.Phase == Stopping
	if reason == sup.ExitNodeDown && !stopped {
		s.lost(sv, []*Child{c}, detail, true, nil)
		return
	}
	f := sv.exitActionOf(c, reason, false)
	c = s.free(sv, c, reason, detail)
	c.LastExit.Output = said
	if stopped { // notify the requests that wait for the stop
		s.stoppedSlot(sv, c)
		return
	}
	if !s.failRolloutOnExit(sv, c, f, nil) {
		s.runExitAction(sv, c, f, nil, nil)
	}
}

// initFailed fails a first start (S12, S31) or counts a crash during a restart (S18). If the node
// is at fault, another is tried, and a child that has run before waits until one can start it.
func (s *State) initFailed(sv *supervisor, c *Child, detail string, unfit bool) {
	switch {
	case c.Phase == Stopping:
		s.stoppedSlot(sv, s.free(sv, c, sup.ExitError, detail))
		return
	case unfit && s.hasUntriedNode(sv, c):
		avoid, exit := s.tried(c), c.LastExit
		if c = s.free(sv, c, sup.ExitError, detail); c.Schedule != nil {
			c = s.retryElsewhere(sv, c)
		} else {
			c = s.queueStart(sv, c)
		}
		c.Avoid, c.LastExit = avoid, exit
		return
	case unfit && s.version >= 2 && c.Phase == Placed && sv.exitActionOf(c, sup.ExitError, true) == exitCrash:
		p, avoid := s.initFailedProblem(c.Key, c.Node, truncate(detail, MaxDetail)), s.tried(c)
		if c = s.free(sv, c, sup.ExitError, detail); s.failRolloutOnExit(sv, c, exitCrash, p) {
			return
		}
		c = s.queueRestart(sv, c, avoid...)
		if s.applyBackoff(c, c.Spec.Backoff); c.Spec.Backoff == nil {
			c.NotBefore = s.clock + unfitWait
		}
		s.answerStartWaiters(sv, c, explained(p, s.text("; it will be retried")))
		return
	}
	s.startFailed(sv, c, s.initFailedProblem(c.Key, c.Node, truncate(detail, MaxDetail)), detail)
}

// startFailed frees a slot whose start failed with p.
func (s *State) startFailed(sv *supervisor, c *Child, p *sup.Problem, detail string) {
	f, tried := sv.exitActionOf(c, sup.ExitError, true), s.tried(c)
	if c = s.free(sv, c, sup.ExitError, detail); !s.failRolloutOnExit(sv, c, f, p) {
		s.runExitAction(sv, c, f, tried, p)
	}
}

// tried returns the nodes to avoid after a failed start: those tried since the child last ran,
// until all have been.
func (s *State) tried(c *Child) []sup.NodeName {
	if s.version < 2 || slices.Contains(c.Avoid, c.Node) {
		return []sup.NodeName{c.Node}
	}
	return append(slices.Clone(c.Avoid), c.Node)
}

// maxUnfit limits how many nodes are tried before a start counts as failed.
const maxUnfit = 16

// unfitWait is how long a child without a backoff waits when no node can start it.
const unfitWait = int64(2 * time.Second)

// hasUntriedNode reports whether an eligible node remains untried.
func (s *State) hasUntriedNode(sv *supervisor, c *Child) bool {
	tried := s.tried(c)
	if s.version < 2 || c.Phase != Placed || len(tried) <= len(c.Avoid) || len(tried) >= maxUnfit {
		return false
	}
	if f := sv.exitActionOf(c, sup.ExitError, true); f != exitAbortStart && f != exitCrash && f != exitRemove && f != exitEndAttempt {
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
func (s *State) stoppedSlot(sv *supervisor, c *Child) {
	f, why := sv.exitActionAfterStop(c), c.Why
	c = s.editChild(sv, c)
	c.Why = 0
	if why == WhyTerminate {
		s.runExitAction(sv, c, f, nil, s.terminated(c.Key))
		return
	}
	if f != exitWithSupervisor {
		c = s.answerStops(sv, c)
	}
	s.runExitAction(sv, c, f, nil, nil)
}
