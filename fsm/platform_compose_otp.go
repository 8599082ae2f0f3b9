package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// A project is a supervisor made from a Compose file, and its children are services. The start of a
// project is never undone (S12a). The start ends at the first failure, and the services that have yet to
// run go on like children that were added to a running supervisor.

// startRetries is how often a service is retried before its failure is reported, because many exit until
// their database is up. With the default backoff, that takes about 25 s.
const startRetries = 8

// isService reports whether c belongs to a Compose project, and so is kept if its first start fails.
func (sv *supervisor) isService(c *Child) bool {
	return sv.record.governingSpec().Compose && !c.IsSupervisor() && c.Spec.Restart != sup.Temporary
}

// keepService handles a failed first start like a crash. It returns false if c is not a service, is past
// its first start or is not down, or if the apply that waits for it must fail.
func (tx *txn) keepService(sv *supervisor, c *Child, p *sup.Problem) bool {
	hasRetriesLeft := !c.outOfRetries() && c.Spec.Backoff != nil && c.Crashes < startRetries
	failsApply := c.Part != partNone && !hasRetriesLeft // an apply waits for c, and no retry remains
	if !sv.isService(c) || c.Started() || !c.isDown() || failsApply {
		return false
	}
	if !hasRetriesLeft {
		c = tx.reportFailedService(sv, c, p)
	}
	tx.handleCrash(sv, c, nil)
	return true
}

// reportFailedService fails the requests that wait for a service or for the start of its project.
func (tx *txn) reportFailedService(sv *supervisor, c *Child, p *sup.Problem) *Child {
	if rec := sv.record; rec.starting() && rec.Op.Problem == nil {
		tx.editOp(sv).Problem = explained(p,
			fmt.Sprintf("; the other services keep running, so see `supnode logs %s` and apply a correction", rec.Name))
	}
	return tx.answerStartWaiters(sv, c, p)
}

// withRetries adds the restarts of the unchanged services that have failed for good or wait for their first
// start, since the apply may correct the cause in another service.
func (sv *supervisor) withRetries(spec *sup.Spec, changes []sup.Change) []sup.Change {
	if !spec.Compose {
		return changes
	}
	return sv.withRestarts(changes, func(c *Child) bool {
		failed := c.isDown() && !c.Halted && c.crashedLast() && c.Spec.MaxRetries != nil
		return sv.isService(c) && (failed || c.awaitsFirstStart())
	})
}

func (c *Child) awaitsFirstStart() bool { return !c.Started() && (c.Due || c.Wants) }

// withRestarts adds a restart for each selected child that changes does not replace.
func (sv *supervisor) withRestarts(changes []sup.Change, selected func(*Child) bool) []sup.Change {
	changed := map[sup.ChildID]bool{}
	for _, ch := range changes {
		changed[ch.Child] = changed[ch.Child] || ch.Action != sup.ChangeSet
	}
	for c := range sv.children.All() {
		if !changed[c.Key.Child] && !c.Spec.OneOff && selected(c) {
			changes = append(changes, sup.Change{Action: sup.ChangeRestart, Child: c.Key.Child, Fields: []string{"status"}})
		}
	}
	return changes
}
