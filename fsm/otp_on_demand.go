package fsm

import (
	"cmp"
	"fmt"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A passive child is a stopped child (S47) with OnDemand set, which any message may start again.
// It is an ordinary record, so placement, checkpoints, names and resume need no special cases.

// onDemandSupervisor returns the named supervisor if its children can run on demand. In an ordered
// group, an activation could wait for the very sibling that needs it.
func (s *State) onDemandSupervisor(n sup.Name) (*supervisor, *sup.Problem) {
	sv, p := s.liveSupervisor(n)
	if p == nil && sv.record.Spec.Strategy.InOrder() {
		return nil, needsStrategy(sv.record, "running children on demand requires one_for_one or simple_one_for_one")
	}
	return sv, p
}

// isIsolatedKey reports whether c runs on demand or was created by key, so that its failures must not
// affect its siblings. A manual stop clears OnDemand, so a key is also recognized by its ID, which is not
// a generated one.
func (s *State) isIsolatedKey(sv *supervisor, c *Child) bool {
	return s.has(feature.IsolatedKeys) && (c.OnDemand || sv.record.hasTemplate() && !c.Key.Child.IsGenerated())
}

func needsStrategy(rec *Supervisor, requirement string) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeWrongStrategy, Supervisor: rec.Name, Strategy: rec.Spec.Strategy,
		Detail: fmt.Sprintf("supervisor %q has strategy %s; %s", rec.Name, rec.Spec.Strategy, requirement),
	}
}

// passivate stops an idle actor, which becomes passive once it has exited. An outdated or untimely request
// succeeds without effect.
func (tx *txn) passivate(req *Passivate) Result {
	sv, p := tx.onDemandSupervisor(req.Key.Supervisor)
	if p != nil {
		return refused(p)
	}
	c := sv.children.Get(req.Key.Child)
	if c.runsAs(req.Inc) && c.isActor() && c.Schedule == nil && sv.idle() && !tx.isLost(c) {
		tx.stopSlot(sv, tx.markOnDemand(sv, c), WhyHalt)
	}
	return done(req.Key.Supervisor, req.Key.Child)
}

func (tx *txn) markOnDemand(sv *supervisor, c *Child) *Child {
	c = tx.editChild(sv, c)
	c.OnDemand = true
	if sv.record.hasTemplate() {
		c.setOwnArgCount(len(sv.ownArgs(c))) // the template may change while the child is passive
	}
	return c
}

// restAfter is the number of consecutive failures of its init after which a key rests.
const restAfter = 3

// restKey counts a failed init of the editable child c, and reports whether c rests instead of being retried like
// a crashed child. Without this rule, all keys would keep trying to reach a database that is down. A key that
// was passive becomes so again, and any other is retried at growing intervals. No key rests while its supervisor
// is busy or a rollout includes it.
func (tx *txn) restKey(sv *supervisor, c *Child, tried []sup.NodeName, p *sup.Problem) bool {
	if !tx.has(feature.RestingKeys) || !tx.isIsolatedKey(sv, c) || !c.isActor() || sv.record.Spec.Strategy.InOrder() {
		return false
	}
	c.InitRetry = new(tx.nextRetry(*cmp.Or(c.InitRetry, &Retry{}), ""))
	if c.InitRetry.Attempts < restAfter || !sv.idle() || c.Step != nil {
		return false
	}
	if c.Woken || !tx.has(feature.LastingState) {
		tx.halt(sv, tx.answerStartWaiters(sv, tx.markOnDemand(sv, c), p))
		return true
	}
	if c.Spec.MaxRetries != nil { // its own limit applies
		return false
	}
	c = tx.queueRecovery(sv, c, tried...)
	c.NotBefore = c.InitRetry.Due
	tx.answerStartWaiters(sv, c, explained(p, "; it will be retried"))
	return true
}

// RetriesInit reports whether c is a key that rests between attempts to start. An activation shortens the wait.
func (c *Child) RetriesInit() bool {
	return c.Wants && c.InitRetry != nil && c.InitRetry.Attempts >= restAfter
}

// activate starts a passive child or creates a missing one, and answers once the child runs. It does not
// queue behind an apply, because that apply may be waiting for the init that sent the message.
func (tx *txn) activate(key string, req *Activate) Result {
	k := req.Key
	sv, p := tx.onDemandSupervisor(k.Supervisor)
	if p != nil {
		return refused(p)
	}
	c := sv.children.Get(k.Child)
	adopts := c != nil && req.Create && len(req.Args) > 0 && tx.TakesArguments(c)
	if adopts {
		c, p = tx.adoptArguments(sv, c, req.Args)
		if p != nil {
			return refused(p)
		}
	}
	switch {
	case c == nil && req.Create:
		return tx.createOnDemand(sv, key, req)
	case c == nil:
		return refused(tx.childNotFound(k))
	case c.Schedule != nil:
		return refused(conflict(k, "cannot activate the scheduled child %s; use `supnode schedules run`", k))
	case c.Phase == Running:
		return Result{Status: OK, Outcome: &Outcome{Supervisor: k.Supervisor, Child: k.Child, Node: c.Node, Incarnation: c.Inc.Token()}}
	case c.passive():
		c = tx.queueStart(sv, c)
		c.Probation = sv.triesTemplate() // crashes on an unproven template do not count
		c.Woken = tx.has(feature.LastingState)
		if c.InitRetry != nil && c.Wants && !c.InitRetry.IsDue(tx.clock, tx.agreed) {
			c.NotBefore = tx.clock + minRetry // a caller need not wait for the backoff, but must not cause a busy loop
		}
	case c.OnDemand && c.Why == WhyHalt:
		// The child is still stopping in order to become passive. Let it start again after its exit
		// instead.
		c = tx.editChild(sv, c)
		c.Why = whyRestart
	case adopts && c.NewArgs && c.Why == whyRestart: // it starts again with the arguments
	case c.Why != whyNone && c.Why != WhyHalt, c.stoppedByApply():
		// The child is stopping for another reason. Whether it returns is known only once it has stopped.
		return refused(busy(fmt.Sprintf("child %s is stopping; try again", k), noBound))
	case c.Why == WhyHalt, c.Phase == Unplaced && !c.Wants && !c.Due:
		// An operator has stopped the child, or it has exited for good. A message undoes neither.
		return refused(&sup.Problem{
			Code: sup.CodeNotRunning, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("child %s is %s; restart it to run it again", k, c.Status(tx.clock)),
		})
	case len(c.Waiters) >= maxQueue:
		return refused(busy(fmt.Sprintf("%d requests are already waiting for child %s; try again later", maxQueue, k), maxQueue))
	case c.RetriesInit() && c.NotBefore > tx.clock+minRetry && tx.has(feature.LastingState):
		c = tx.editSlot(sv, c)
		c.NotBefore = tx.clock + minRetry
	}
	// The leader reports a lack of nodes only once, so it must look again in order to answer this request.
	tx.retryPlacement(tx.await(sv, c, key, untilRunning))
	return Result{Status: Pending}
}

// createOnDemand adds a key from the supervisor's template, and answers once it runs.
func (tx *txn) createOnDemand(sv *supervisor, key string, req *Activate) Result {
	rec := sv.record
	switch {
	case !rec.hasTemplate():
		return refused(needsStrategy(rec, "creating children by key requires simple_one_for_one"))
	case rec.starting():
		return refused(busy(fmt.Sprintf("supervisor %q is starting; try again", rec.Name), noBound))
	case req.Key.Child.IsGenerated():
		return refused(sup.InvalidSpec([]sup.FieldError{
			{Location: "id", Message: "IDs of the form child_N are reserved for generated children"},
		}))
	}
	res := tx.addFromTemplate(sv, key, rec.governingSpec().ChildTemplate.Make(req.Key.Child, req.Args))
	if c := sv.children.Get(req.Key.Child); c != nil {
		c = tx.editChild(sv, c)
		c.OnDemand, c.Probation = true, sv.triesTemplate()
		c.setOwnArgCount(len(req.Args))
	}
	return res
}
