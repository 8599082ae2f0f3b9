package model

import (
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// reported returns the child of a report. A report about any incarnation but the slot's is stale
// (S32, A5).
func (c *Cluster) reported(k sup.Key, inc uint64) *Child {
	if ch := c.Child(k); ch != nil && !ch.isSup() && ch.held() && !ch.owed && !ch.lost && ch.Inc == inc {
		return ch
	}
	return nil
}

// ReportRunning handles a successful init.
func (c *Cluster) ReportRunning(k sup.Key, inc uint64) Answer {
	ch := c.reported(k, inc)
	if ch == nil || ch.State != Placed {
		return stale
	}
	ch.ran()
	ch.sup.advance()
	return ok
}

// ReportEnded handles an exit, which implies a start unless the guardian was lost (A6). That case
// is handled as a node loss for this child.
func (c *Cluster) ReportEnded(k sup.Key, inc uint64, reason sup.ExitReason) Answer {
	ch := c.reported(k, inc)
	if ch == nil {
		return stale
	}
	s := ch.sup
	if reason == sup.ExitNodeDown {
		s.lost([]*Child{ch}, ch.Node, true, nil)
		s.advance()
		return ok
	}
	if ch.State == Placed {
		ch.ran()
		s.advance()
	}
	asked, followed := ch.State == Stopping, ch.then
	ch.ended(reason)
	if asked {
		s.stopped(ch, followed)
	} else {
		s.exited(ch, reason, "")
	}
	s.advance()
	return ok
}

// ReportMoved handles an exit for a move. The Move itself may commit later or never.
func (c *Cluster) ReportMoved(k sup.Key, inc uint64, reason sup.ExitReason) Answer {
	ch := c.reported(k, inc)
	if ch == nil {
		return stale
	}
	if ch.State != Stopping {
		ch.stop(move)
	}
	s, followed := ch.sup, ch.then
	ch.ended(reason)
	s.stopped(ch, followed)
	s.advance()
	return ok
}

// ReportInitFailed handles a failed init. It fails a first start (S12, S31), and counts as a crash
// during a restart (S18). If the node could not run the child at all, another node is tried first.
func (c *Cluster) ReportInitFailed(k sup.Key, inc uint64, unfit bool) Answer {
	ch := c.reported(k, inc)
	if ch == nil {
		return stale
	}
	if unfit && ch.hasAnother() {
		tried, exit := ch.tried(), ch.Exit
		ch.ended(sup.ExitError)
		ch.due, ch.halt, ch.Avoid, ch.Exit = true, false, tried, exit
		ch.sup.advance()
		return ok
	}
	if unfit && ch.State == Placed && ch.Started && !ch.temporary() && !ch.halt && ch.sup.Op != stopping {
		tried := ch.tried()
		ch.ended(sup.ExitError)
		ch.queueRestart(tried)
		if ch.backOff(ch.Spec.Backoff); ch.Spec.Backoff == nil {
			ch.notBefore = c.Clock + int64(2*time.Second)
		}
		ch.answer(sup.CodeInitFailed)
		ch.sup.work()
		ch.sup.advance()
		return ok
	}
	s, tried, followed := ch.sup, ch.tried(), ch.then
	asked := ch.State == Stopping
	ch.ended(sup.ExitError)
	if asked {
		s.stopped(ch, followed)
	} else {
		s.initFailed(ch, sup.CodeInitFailed, tried)
	}
	s.advance()
	return ok
}

// initFailed handles a start that failed on a node (S12, S18, S31).
func (s *Sup) initFailed(ch *Child, code sup.Code, node sup.NodeName) {
	switch {
	case !ch.Started:
		s.neverStarted(ch, code)
	case s.Op != stopping && ch.temporary():
		bystander := ch.halt // its group is stopping
		ch.answer(code)
		s.remove(ch)
		if !bystander {
			s.exitedPermanently(ch)
		}
	default:
		withGroup := ch.halt // the group is stopping, so it will start again
		if s.exited(ch, sup.ExitError, node); !withGroup {
			ch.answer(code) // S33
		}
	}
}

// neverStarted (S12, S31): a first start has failed.
func (s *Sup) neverStarted(ch *Child, code sup.Code) {
	switch {
	case s.Op == stopping:
		s.remove(ch)
	case s.Op == starting:
		s.failStart(code)
	default:
		ch.answer(code)
		s.remove(ch)
	}
}

// stopped handles a requested exit.
func (s *Sup) stopped(ch *Child, followed then) {
	if followed != terminate && s.Op != stopping { // stop requests complete regardless of the next action
		ch.isDown()
	}
	switch {
	case followed == terminate:
		s.remove(ch)
		if s.Op != stopping {
			s.exitedPermanently(ch)
		}
	case s.Op == stopping:
		s.remove(ch)
	case followed == keep:
		s.kept(ch)
	case followed == restart: // a manual restart applies even to a temporary child
		ch.halt = false
		ch.queueRestart("")
		s.work()
	case followed == group || ch.halt:
		s.halted(ch, "")
	case followed == move && ch.temporary() && ch.Started:
		s.remove(ch)
		s.exitedPermanently(ch)
	default: // move
		ch.queueRestart("")
		s.work()
	}
}

// exited handles an unrequested exit (S1–S4, S7–S9).
func (s *Sup) exited(ch *Child, reason sup.ExitReason, avoid sup.NodeName) {
	switch {
	case s.Op == stopping: // a stopping supervisor restarts nothing (S13)
		s.remove(ch)
	case ch.halt: // it was to stop for the group anyway
		s.halted(ch, "")
	case ch.restartedAfter(reason):
		if s.count() {
			ch.queueRestart(avoid)
			ch.backOff(ch.Spec.Backoff)
			s.restarted([]*Child{ch}, crash)
		}
		if ch.crashes >= 5 && ch.Avoid == "" { // S18
			ch.Avoid = ch.LastNode
		}
	case ch.temporary() || s.simple(): // S3, S34
		s.remove(ch)
		s.exitedPermanently(ch)
	default: // S2: it stays listed as exited
		s.exitedPermanently(ch)
	}
}

// exitedPermanently handles the final exit of a significant child, unless a group restart stopped it
// (S38).
func (s *Sup) exitedPermanently(ch *Child) {
	if !ch.Spec.Significant || s.Op == stopping {
		return
	}
	switch s.Spec.AutoShutdown {
	case sup.AnySignificant:
	case sup.AllSignificant:
		for _, x := range s.Children {
			if x.Spec.Significant && x != ch && (x.State != Down || x.due || x.byHand) { // it runs again
				return
			}
		}
	default:
		return
	}
	s.beginStop(sup.ReasonShutdown, sup.CodeSupervisorStopped)
}

// lost handles all of a supervisor's children on a lost node in one decision (S12, S23–S25). A
// graceful leave is not a failure. x identifies the code that crashed the node.
func (s *Sup) lost(children []*Child, node sup.NodeName, failure bool, x *sup.Crash) {
	guilty := map[*Child]bool{}
	for _, ch := range children {
		was, followed := ch.State, ch.then
		if guilty[ch] = ch.blamed(x); guilty[ch] {
			ch.suspected(ch.Inc)
		}
		guilty[ch] = guilty[ch] || failure && ch.ends > 0 && ch.onTrial() // the crash report may be late
		ch.ended(sup.ExitNodeDown)
		ch.State, ch.then = was, followed // the next action is decided below, for all of them together
	}
	again := func(ch *Child) {
		if ch.queueRestart(node); guilty[ch] {
			ch.holdBack()
		}
	}
	var failed []*Child
	for _, ch := range children {
		was, followed := ch.State, ch.then
		if was == Stopping && s.c.held {
			ch.owed = true
			continue
		}
		ch.State, ch.then = Down, ""
		switch {
		case was == Stopping: // protocol.md, Replicated state: it completes the stop
			s.stopped(ch, followed)
		case s.Op == stopping:
			s.remove(ch)
		case !ch.Started: // S12: not the child's failure, at most 3 times
			ch.halt = false
			if ch.Lost++; ch.Lost > 3 && !s.byParent() {
				s.neverStarted(ch, sup.CodeInitFailed)
				continue
			}
			again(ch)
			s.work()
		case ch.halt:
			if s.halted(ch, node); guilty[ch] {
				ch.holdBack()
			}
		case ch.temporary(): // S24
			s.remove(ch)
			s.exitedPermanently(ch)
		default:
			again(ch)
			failed = append(failed, ch)
		}
	}
	if s.Op != stopping { // a significant child's exit may have stopped it
		cause := left
		if failure {
			cause = nodeLoss
		}
		s.restarted(failed, cause)
	}
}

// lose handles a node's loss. It emits node_failure_detected once and then makes one decision per
// supervisor (S23).
func (c *Cluster) lose(n *Node, failure bool, why string, x *sup.Crash) {
	var affected []sup.Key
	l := &loss{failure: failure, crash: x}
	for _, s := range c.Sups {
		for _, ch := range s.Children {
			if ch.held() && ch.Node == n.Name && !ch.lost {
				affected = append(affected, ch.Key())
				l.children = append(l.children, ch)
				ch.lost = true
			}
		}
	}
	if failure {
		c.emit(sup.Event{Type: sup.EventNodeFailureDetected, Node: n.Name, Reason: why, AffectedChildren: affected})
	}
	if len(l.children) > 0 {
		slices.SortFunc(l.children, func(a, b *Child) int { return a.seat - b.seat })
		n.losses = append(n.losses, l)
		c.free(n)
	}
}
