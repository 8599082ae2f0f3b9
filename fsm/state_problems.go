package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Problems returned by Apply. They are stored as request outcomes; see State.text before rewording one.

func (s *State) supervisorNotFound(n sup.Name) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeSupervisorNotFound, Supervisor: n,
		Detail: s.text("supervisor %q not found", n),
	}
}

func (s *State) childNotFound(k sup.Key) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeChildNotFound, Supervisor: k.Supervisor, Child: k.Child,
		Detail: fmt.Sprintf("supervisor %q has no child %q; list its children, or start this one", k.Supervisor, k.Child),
	}
}

// NoChild returns the problem for a request to a child that does not exist, taking into account
// whether its supervisor is missing or stopped (S45).
func (s *State) NoChild(k sup.Key) *sup.Problem {
	rec := s.Supervisor(k.Supervisor)
	switch {
	case rec == nil:
		return s.supervisorNotFound(k.Supervisor)
	case rec.Status == sup.StatusStopped:
		return s.supervisorStopped(rec)
	}
	return s.childNotFound(k)
}

// terminated is returned to requests that wait for a child that is being terminated.
func (s *State) terminated(k sup.Key) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeChildNotFound, Supervisor: k.Supervisor, Child: k.Child,
		Detail: s.text("child %q of supervisor %q is being terminated by another request; start it again after it is removed",
			k.Child, k.Supervisor),
	}
}

// endedProblem is returned to requests that wait for a child that exited and was removed.
func (s *State) endedProblem(c *Child) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeChildNotFound, Supervisor: c.Key.Supervisor, Child: c.Key.Child,
		Detail: s.text("child %q of supervisor %q exited (%s) and was removed because it is %s; start it again",
			c.Key.Child, c.Key.Supervisor,
			c.LastExit.Reason, c.Spec.Restart),
	}
}

func (s *State) duplicateSupervisor(rec *Supervisor) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeDuplicateSupervisor, Supervisor: rec.Name,
		Detail: s.text("supervisor %q already exists and is %s; stop it first or choose another name", rec.Name, rec.Status),
	}
}

func (s *State) duplicateChild(n sup.Name, id sup.ChildID) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeDuplicateChild, Supervisor: n, Child: id,
		Detail: s.text("supervisor %q already has a child %q; terminate it first or choose another id", n, id),
	}
}

func (s *State) wrongStrategy(rec *Supervisor) *sup.Problem {
	remedy := s.text("send a child spec instead of args")
	if rec.Spec.Strategy == sup.SimpleOneForOne {
		remedy = s.text("send only args, because its children are created from its template")
	}
	return &sup.Problem{
		Code: sup.CodeWrongStrategy, Supervisor: rec.Name, Strategy: rec.Spec.Strategy,
		Detail: fmt.Sprintf("supervisor %q is %s; %s", rec.Name, rec.Spec.Strategy, remedy),
	}
}

// strategyChanged rejects a manifest that changes the strategy.
func (s *State) strategyChanged(rec *Supervisor, want sup.Strategy) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeWrongStrategy, Supervisor: rec.Name, Strategy: rec.Spec.Strategy,
		Detail: s.text("cannot change the strategy of supervisor %q from %s to %s; stop it first or use another name",
			rec.Name, rec.Spec.Strategy, want),
	}
}

// removedByApply fails the requests that wait for a child that the new manifest omits.
func (s *State) removedByApply(k sup.Key) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeChildNotFound, Supervisor: k.Supervisor, Child: k.Child,
		Detail: s.text("child %q of supervisor %q was removed because the applied manifest omits it", k.Child, k.Supervisor),
	}
}

// missedSuffix is the message suffix for an apply in which some children failed to start.
func (s *State) missedSuffix(childCount int) string {
	text := s.text("; the rest of the manifest was applied: fix the cause and apply it again")
	if childCount > 1 {
		text = fmt.Sprintf("; %d more could not be started", childCount-1) + text
	}
	return text
}

// endedEarly is the message suffix for an apply that stopped at its first failure.
func (s *State) endedEarly() string {
	return s.text("; the rollout stopped and the remaining children were not updated: fix the cause and apply the manifest again")
}

// removedSuffix is the message suffix for an apply that is answered while it still waits for a child,
// after earlier children failed to start and were removed.
func (s *State) removedSuffix(childCount int) string {
	if childCount == 0 {
		return ""
	}
	return s.text("; %d earlier children failed to start and were removed: apply the manifest again afterwards", childCount)
}

// explained returns a copy of p with a suffix added to its detail.
func explained(p *sup.Problem, more string) *sup.Problem {
	e := *p
	e.Detail += more
	return &e
}

// supervisorStopped rejects a request to a stopping or stopped supervisor (S45).
func (s *State) supervisorStopped(rec *Supervisor) *sup.Problem {
	if rec.Exceeded && rec.Reason != sup.ReasonStepLimitExceeded {
		return s.maxRestartsExceeded(rec)
	}
	text := "supervisor %q has stopped (%s); %s"
	if rec.Status == sup.StatusStopping {
		text = "supervisor %q is stopping (%s); %s once it has stopped"
	}
	return &sup.Problem{
		Code: sup.CodeSupervisorStopped, Supervisor: rec.Name, Reason: rec.Reason,
		Detail: fmt.Sprintf(text, rec.Name, rec.Reason, s.resumeHint(rec)),
	}
}

// restartHint returns advice for restarting a stopped supervisor. A sub-supervisor is restarted
// through its parent.
func restartHint(n sup.Name) string {
	if k, ok := n.Parent(); ok {
		return fmt.Sprintf("restart child %q of supervisor %q", k.Child, k.Supervisor)
	}
	return "start it again"
}

// resumeHint is restartHint, but offers resume first where that is possible, because a start discards
// dynamic children and may discard checkpoints. A sub-supervisor can be restarted only while it is
// a child of a running parent.
func (s *State) resumeHint(rec *Supervisor) string {
	if k, nested := rec.Name.Parent(); nested && s.has(feature.RetainedTrees) {
		stopped := func(r *Supervisor) bool { return r != nil && (r.stopping() || r.Status == sup.StatusStopped) }
		switch top, c := s.Supervisor(TopLevel(rec.Name)), s.Child(k); {
		case stopped(top) && s.resumable(top):
			return fmt.Sprintf("resume or start supervisor %q again", top.Name)
		case stopped(top), top == nil:
			return fmt.Sprintf("start supervisor %q again", TopLevel(rec.Name))
		case stopped(s.Supervisor(k.Supervisor)):
			return s.resumeHint(s.Supervisor(k.Supervisor))
		case c == nil || c.Why == WhyTerminate:
			return fmt.Sprintf("add child %q to supervisor %q again, or apply a manifest that declares it", k.Child, k.Supervisor)
		}
	}
	if !s.resumable(rec) {
		return restartHint(rec.Name)
	}
	return "resume or start it again"
}

// resumable reports whether a supervisor can be resumed once it has stopped.
func (s *State) resumable(rec *Supervisor) bool {
	return s.trees.Get(rec.Name) != nil && !rec.starting() && !(rec.stopping() && rec.Op.Remove)
}

// cancelled fails a start that was interrupted by a stop.
func cancelled(n sup.Name, reason string) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeSupervisorStopped, Supervisor: n, Reason: reason,
		Detail: fmt.Sprintf("supervisor %q was stopped (%s) before its start was complete; %s", n, reason, restartHint(n)),
	}
}

func (s *State) maxRestartsExceeded(rec *Supervisor) *sup.Problem {
	in := rec.intensity()
	return &sup.Problem{
		Code: sup.CodeMaxRestartsExceeded, Supervisor: rec.Name, MaxRestarts: in.MaxRestarts, Within: in.Within,
		Detail: s.text(
			"supervisor %q stopped after more than %d restarts within %s; check its events and its children's logs, fix the cause, and %s",
			rec.Name, in.MaxRestarts, in.Within, s.resumeHint(rec)),
	}
}

func (s *State) initFailedProblem(k sup.Key, n sup.NodeName, why string) *sup.Problem {
	if why == "" {
		why = "no reason given"
	}
	return &sup.Problem{
		Code: sup.CodeInitFailed, Supervisor: k.Supervisor, Child: k.Child, Node: n, Reason: why,
		Detail: s.text("child %q failed to start on node %s: %s", k.Child, n, why),
	}
}

// noBound is the bound of a busy problem that no limit has caused.
const noBound = 0

// busy refuses a request that may succeed later. bound is the limit that was reached, or noBound.
func busy(detail string, bound int64) *sup.Problem {
	return &sup.Problem{Code: sup.CodeBusy, Detail: detail, Bound: bound}
}

func (s *State) quota(n sup.Name, id sup.ChildID, of string, bound int64) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeQuotaExceeded, Supervisor: n, Child: id, Bound: bound,
		Detail: s.text("the limit of %d %s is reached; remove some first", bound, of),
	}
}

func (s *State) nodeNotFound(n sup.NodeName) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeNodeNotFound, Node: n, Detail: s.text("node %q not found", n),
	}
}

func nodeInUse(n sup.NodeName, why string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNodeInUse, Node: n, Detail: fmt.Sprintf("node %s cannot be removed: %s", n, why)}
}

// missing returns the problem for a child that does not exist or has not been added yet.
func (s *State) missing(sv *supervisor, k sup.Key) *sup.Problem {
	if sv.record.hasUnaddedChildren() && slices.ContainsFunc(sv.record.Op.Rest, func(c sup.ChildSpec) bool { return c.ID == k.Child }) {
		return busy(fmt.Sprintf(
			"child %q of supervisor %q has not been added yet because the supervisor is still starting; try again in a moment",
			k.Child, k.Supervisor), noBound)
	}
	return s.childNotFound(k)
}

// stoppedManually fails the requests that wait for a manually stopped child to run.
func (s *State) stoppedManually(k sup.Key) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeNotRunning, Supervisor: k.Supervisor, Child: k.Child,
		Detail: s.text("child %q of supervisor %q was stopped by another request; restart it to run it again", k.Child, k.Supervisor),
	}
}

func (s *State) nameTaken(name string, k sup.Key) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNameTaken, Name: name, Supervisor: k.Supervisor, Child: k.Child,
		Detail: s.text("child %s already has the name %q; choose another name or unregister it first", k, name)}
}

func keyReused() *sup.Problem {
	return &sup.Problem{
		Code:   sup.CodeIdempotencyKeyReused,
		Detail: "this idempotency key was used for another request; use a new key for a new request",
	}
}

func conflict(k sup.Key, format string, args ...any) *sup.Problem {
	return &sup.Problem{Code: sup.CodeConflict, Supervisor: k.Supervisor, Child: k.Child, Detail: fmt.Sprintf(format, args...)}
}

func notRetained(n sup.Name) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNotRetained, Supervisor: n, Detail: fmt.Sprintf("no data is retained for supervisor %q: "+
		"it was evicted, or the supervisor stopped before the cluster was upgraded; start it from its manifest", n)}
}

// checkTopLevel refuses an operation on a missing or nested supervisor.
func (s *State) checkTopLevel(verb string, n sup.Name) *sup.Problem {
	switch {
	case !s.has(feature.RetainedTrees):
		return &sup.Problem{Code: sup.CodeOlderNodes, Supervisor: n, Detail: fmt.Sprintf(
			"cannot %s supervisor %q: this requires cluster version 3; run `supnode cluster upgrade` first", verb, n)}
	case s.Supervisor(n) == nil:
		return s.supervisorNotFound(n)
	case TopLevel(n) != n:
		return &sup.Problem{Code: sup.CodeInvalidSpec, Supervisor: n, Detail: fmt.Sprintf(
			"cannot %s the nested supervisor %q; use its top-level supervisor %q", verb, n, TopLevel(n))}
	}
	return nil
}

func (s *State) checkStopped(verb string, n sup.Name) *sup.Problem {
	if p := s.checkTopLevel(verb, n); p != nil {
		return p
	}
	if status := s.Supervisor(n).Status; status != sup.StatusStopped {
		return &sup.Problem{Code: sup.CodeConflict, Supervisor: n, Detail: fmt.Sprintf(
			"cannot %s supervisor %q: it is %s, not stopped", verb, n, status)}
	}
	return nil
}

func rolloutCancelled(n sup.Name, why string) *sup.Problem {
	return &sup.Problem{Code: sup.CodeRolloutCancelled, Supervisor: n, Detail: fmt.Sprintf("the rollout of %s was cancelled%s", n, why)}
}
