package fsm

import (
	"cmp"
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// These functions find the child that holds up a request or a drain. view_remedies.go says how to end the wait.

// RequestWait returns what the pending request with this key, sent to supervisor n, waits for. An empty key
// stands for the operation in progress.
func (s *State) RequestWait(n sup.Name, key string) sup.Wait {
	sv := s.supervisors.Get(n)
	switch {
	case sv == nil:
		return sup.Wait{}
	case key == "":
		return s.operationWait(sv)
	case s.requests.pending.Get(key) == nil:
		return sup.Wait{}
	}
	for _, q := range sv.record.Queue {
		if q.Key == key {
			return s.queueWait(sv, q)
		}
	}
	for c := range sv.children.All() {
		if slices.ContainsFunc(c.Waiters, func(w Waiter) bool { return w.Key == key }) {
			return s.childWait(c)
		}
	}
	return s.operationWait(sv)
}

// queueWait returns what the queued request q waits for.
func (s *State) queueWait(sv *supervisor, q Queued) sup.Wait {
	w := s.operationWait(sv)
	w.Queued = true
	top := TopLevel(sv.record.Name)
	switch t := s.trees.Get(top); {
	case t != nil && t.isRepeatedBy(q): // ending the operation would also fail q, which repeats it
		w.Remedy = ""
	case w.Remedy == advise("stop %s", top): // a stop also fails the queued requests
		w.Remedy += " and repeat this command"
	}
	return w
}

// operationWait returns what keeps sv from running its next request.
func (s *State) operationWait(sv *supervisor) sup.Wait {
	rec := sv.record
	if held, down := s.heldByPeer(sv); down != nil {
		return sup.Wait{Child: down.Key.Supervisor.Sub(down.Key.Child), Reason: s.describePeerWait(held, down), Remedy: s.cancelRemedy(sv, nil)}
	}
	if c := s.awaitedChild(sv); c != nil {
		return s.childWait(c)
	}
	if !rec.rolling() {
		return sup.Wait{}
	}
	w := sup.Wait{Reason: fmt.Sprintf("%s has a rollout in progress", rec.Name)}
	if c := cmp.Or(s.stalledOn(sv), sv.rolloutObstacle()); c != nil {
		w = s.childWait(c)
		if sv.awaitsApply(c) && sv.letsJobFinish(c) { // cancelling is no remedy, as the next apply would wait for the job too
			return w
		}
	}
	w.Remedy = s.cancelRemedy(sv, nil)
	return w
}

// awaitedChild returns a child whose start or stop is part of the operation of sv, or nil. It ignores
// children that restart independently.
func (s *State) awaitedChild(sv *supervisor) *Child {
	rec := sv.record
	if rec.Op == nil {
		return s.addedProtectedChild(sv)
	}
	for c := range sv.children.All() {
		var awaited bool
		switch {
		case rec.stopping(), rec.stopsGroup():
			awaited = c.Phase == Stopping
		case rec.Spec.Strategy.InOrder(), c.Part != partNone, c.inStep(stepActive), rec.starting() && !c.Started():
			awaited = c.isBusy()
		}
		if awaited || c.inStep(stepNested) {
			return c
		}
	}
	return nil
}

// isBusy reports whether c awaits placement, is starting or is stopping.
func (c *Child) isBusy() bool { return c.Wants || c.Phase == Placed || c.Phase == Stopping }

// addedProtectedChild returns a worker below sv whose start is protected and that is being added,
// alone or with a sub-supervisor, or nil.
func (s *State) addedProtectedChild(sv *supervisor) *Child {
	for c := range s.busyWorkers(sv) {
		if s.isProtected(c) && s.findUpwards(c, (*Child).isBeingAdded) != nil {
			return c
		}
	}
	return nil
}

// rolloutObstacle returns a child that delays the next turn although the rollout is neither starting nor
// stopping it, or nil. That is a replacement that has yet to prove itself, a dependency, a job or a replica.
func (sv *supervisor) rolloutObstacle() *Child {
	needed := map[sup.ChildID]bool{}
	if sv.rollsOutManifest() {
		needed = sv.targetDependencies()
	}
	for c := range sv.children.All() {
		if c.inStep(stepActive) && !c.Due {
			return c
		}
		if c.inStep(stepQueued) || c.Due {
			needed[c.Spec.ManifestID()] = true
			for _, id := range c.Spec.After {
				needed[id] = true
			}
		}
	}
	for c := range sv.children.All() {
		if c.isBusy() && needed[c.Spec.ManifestID()] {
			return c
		}
	}
	return nil
}

// childWait describes the wait for c, or for the descendant that c waits for.
func (s *State) childWait(c *Child) sup.Wait {
	if c.IsSupervisor() && c.Phase != Unplaced {
		if w := s.operationWait(s.subtree(c)); w.Reason != "" {
			return w
		}
	}
	switch {
	case c.Disconnected():
		return waitFor(c, fmt.Sprintf("is on the unreachable node %s", c.Node), advise("nodes release %s", c.Node)+" once that host is off")
	case c.Phase == Stopping:
		return waitFor(c, "is stopping", s.stopRemedy(c))
	case c.Schedule != nil:
		return waitFor(c, "has a run in progress", s.startRemedy(c))
	case c.Phase == Running:
		return waitFor(c, "is being monitored", "")
	case c.Due:
		return waitFor(c, "is waiting for the children that start before it", s.startRemedy(c))
	case c.PendingReason != "":
		return waitFor(c, "is waiting for a node", s.startRemedy(c))
	}
	return waitFor(c, "is starting", s.startRemedy(c))
}

func waitFor(c *Child, activity, remedy string) sup.Wait {
	return sup.Wait{Child: c.Key.Supervisor.Sub(c.Key.Child), Reason: c.Key.String() + " " + activity, Remedy: remedy}
}

// DrainWait returns what the drain of a node waits for, or nil. staying is the result of [State.Staying].
func (s *State) DrainWait(n sup.NodeName, staying []sup.Staying) *sup.Wait {
	m := s.member(n)
	if m == nil || m.node.Status != MemberDraining {
		return nil
	}
	stays := keySet{}
	for _, c := range staying {
		stays[sup.Key{Supervisor: c.Supervisor, Child: c.Child}] = true
	}
	var next *Child
	for c := range m.slots.all() {
		switch {
		case c.Spec.PerNode || stays[c.Key]:
		case c.Phase == Stopping, c.Schedule != nil, c.Phase == Placed && !s.Moves(c).Now:
			return new(s.childWait(c))
		case next == nil:
			next = c
		}
	}
	if next == nil {
		return nil
	}
	if w := s.operationWait(s.supervisors.Get(next.Key.Supervisor)); w.Reason != "" && !s.Moves(next).Now {
		return &w
	}
	if len(next.Spec.Images()) > 0 { // the state does not know which nodes have an image
		return new(waitFor(next, "is waiting for its turn, or for a pull that `supnode images list` shows", ""))
	}
	return new(waitFor(next, "is waiting for its turn", ""))
}

// PeerProblem says that the rollout of supervisor n waits for a peer that only an operator can bring back, or
// returns nil.
func (s *State) PeerProblem(n sup.Name) *sup.Problem {
	held, down := s.heldByPeer(s.supervisors.Get(n))
	if down == nil || s.outlook(down) == outlookFailing {
		return nil
	}
	remedy := advise("restart %s", down.Key)
	if !down.isDown() {
		remedy = "bring its host back, or let it rejoin empty on another"
	}
	return &sup.Problem{
		Code: sup.CodeStopPending, Supervisor: down.Key.Supervisor, Child: down.Key.Child, Node: down.Node,
		Detail: fmt.Sprintf("%s; the request is committed and continues when %s runs: %s. "+
			"If the service can spare both, repeat the request with --force", s.describePeerWait(held, down), down.Key, remedy),
	}
}
