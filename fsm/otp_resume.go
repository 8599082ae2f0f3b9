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
	spec, old := t.retainedSpec(), t.Stopped
	if p := tx.mayClaim(&spec); p != nil {
		return refused(p)
	}
	t.Resuming = true
	tx.markEdited(c.Name)
	tx.forget(tx.supervisors.Get(c.Name))
	tx.beginStart(spec, &Supervisor{Name: c.Name, Home: old.Home, Once: old.Once, NextOrder: t.firstOrder(&spec), Op: &Op{Starters: keys(key)}})
	tx.markUnsynced(tx.supervisors.Get(c.Name))
	return Result{Status: Pending}
}

func (tx *txn) purgeSupervisor(c *PurgeSupervisor) Result {
	if tx.forgetFailedStart(c.Name) && tx.Supervisor(c.Name) == nil {
		return done(c.Name, "")
	}
	if p := tx.checkStopped("purge", c.Name); p != nil {
		return refused(p)
	}
	tx.dropTree(c.Name)
	tx.purgeMessages(c.Name)
	for _, n := range slices.Clone(tx.stopped) {
		if within(n, c.Name) {
			tx.forget(tx.supervisors.Get(n))
		}
	}
	return done(c.Name, "")
}
