package fsm

import sup "github.com/supnode/supnode/supervisor"

// setMaintenance stores the flag in the tree, where it outlasts applies, rollbacks and stops.
func (tx *txn) setMaintenance(c *SetMaintenance) Result {
	if p := tx.checkTopLevel("set the maintenance mode of", c.Name); p != nil {
		return refused(p)
	}
	if !c.Off && !tx.hasRoute(c.Name) {
		return refused(conflict(sup.Key{Supervisor: c.Name},
			"supervisor %q has no route, and maintenance affects only routes; stop its children to close its ports", c.Name))
	}
	switch t := tx.editTree(c.Name); {
	case t == nil:
	case c.Off:
		t.Maintenance = nil
	case t.Maintenance != nil:
		t.Maintenance = &Maintenance{Message: c.Message, Allow: c.Allow, Since: t.Maintenance.Since}
	default:
		t.Maintenance = &Maintenance{Message: c.Message, Allow: c.Allow, Since: tx.wall}
	}
	return done(c.Name, "")
}
