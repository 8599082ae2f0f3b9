package fsm

import "slices"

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
	t.HasKeys = false
	tx.markEdited(c.Name)
	tx.forget(tx.supervisors.Get(c.Name))
	tx.beginStart(plan, &Supervisor{Name: c.Name, Home: old.Home, Once: old.Once, NextOrder: t.firstOrder(&plan.spec), Op: &Op{Starters: requestKeys(key)}})
	tx.markUnsynced(tx.supervisors.Get(c.Name))
	return Result{Status: Pending}
}

func (tx *txn) purgeSupervisor(c *PurgeSupervisor) Result {
	failed := tx.forgetFailedStart(c.Name)
	if tx.hasLeftMessages(c.Name) { // their recipients may have gone since the first purge
		return tx.purgeMessages(c.Name)
	}
	if failed && tx.Supervisor(c.Name) == nil {
		return done(c.Name, "")
	}
	if p := tx.checkStopped("purge", c.Name); p != nil {
		return refused(p)
	}
	tx.dropTree(c.Name)
	for _, n := range slices.Clone(tx.stopped) {
		if within(n, c.Name) {
			tx.forget(tx.supervisors.Get(n))
		}
	}
	return tx.purgeMessages(c.Name)
}
