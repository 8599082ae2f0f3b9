package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// resumeSupervisor starts a stopped top-level supervisor with the children and checkpoints that its tree
// has retained.
func (tx *txn) resumeSupervisor(key string, c *ResumeSupervisor) Result {
	if p := tx.checkStopped("resume", c.Name); p != nil {
		return refused(p)
	}
	t := tx.editTree(c.Name)
	if t == nil {
		return refused(notRetained(c.Name))
	}
	plan, old := t.planResume(), t.Stopped
	if p := tx.mayClaim(t.withNestedSubtrees(c.Name, &plan.spec)); p != nil {
		return refused(p)
	}
	t.setStartMode(startResume)
	t.HasKeys = false // only a stopped tree needs this exemption from eviction
	tx.markEdited(c.Name)
	tx.forget(tx.supervisors.Get(c.Name))
	tx.beginStart(plan, &Supervisor{
		Name: c.Name, Home: old.Home, Once: old.Once, NextOrder: t.firstOrder(&plan.spec),
		Op: &Op{Starters: requestKeys(key)},
	})
	tx.markUnsynced(tx.supervisors.Get(c.Name)) // nodes may have come or gone since the stop
	return Result{Status: Pending}
}

// purgeSupervisor deletes a stopped top-level supervisor with all its data. It also accepts a name of
// which only a failed start or undelivered messages remain.
func (tx *txn) purgeSupervisor(c *PurgeSupervisor) Result {
	failed := tx.forgetFailedStart(c.Name)
	if tx.hasLeftMessages(c.Name) { // an earlier purge kept these messages, but their recipients may have gone since
		return tx.purgeMessages(c.Name)
	}
	if failed && tx.Supervisor(c.Name) == nil {
		return done(c.Name, "")
	}
	if p := tx.checkStopped("purge", c.Name); p != nil {
		return refused(p)
	}
	tx.announce(deletion{path: sup.Key{Supervisor: c.Name}, cause: causeRequested})
	tx.dropTree(c.Name)
	for _, n := range slices.Clone(tx.stopped) {
		if within(n, c.Name) {
			tx.forget(tx.supervisors.Get(n))
		}
	}
	return tx.purgeMessages(c.Name)
}
