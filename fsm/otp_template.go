package fsm

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// startFromTemplate adds a child made from the template; the request is done when its init has returned (S31, S34).
func (tx *txn) startFromTemplate(sv *supervisor, key string, c *StartChild) Result {
	if c.Spec != nil {
		return refused(tx.wrongStrategy(sv.record))
	}
	return tx.addFromTemplate(sv, key, sv.record.nextTemplateChild(c.Args))
}

func (tx *txn) addFromTemplate(sv *supervisor, key string, spec sup.ChildSpec) Result {
	rec := sv.record
	limit := cmp.Or(rec.Spec.MaxChildren, maxChildren)
	if sv.children.Len() >= limit {
		return refused(tx.quota(rec.Name, "", "children of supervisor "+string(rec.Name), int64(limit)))
	}
	if wrong := spec.ArgsBeyond(); wrong != nil { // the args of the template and of the request are checked together
		return refused(sup.InvalidSpec(wrong))
	}
	if p := tx.checkSecrets(spec.SecretNames()); p != nil {
		return refused(p)
	}
	if tx.has(feature.Bundles) { // the request supplies the command if the template has no args
		bundles := spec.Bundles()
		if p := tx.checkBundles(bundles); p != nil {
			return refused(p)
		}
		tx.touchBundles(bundles)
	}
	tx.markEdited(rec.Name)
	tx.await(sv, tx.addChild(sv, spec), key, untilRunning)
	return Result{Status: Pending}
}

// stopTogether advances a concurrent stop (S13). It asks all children to stop, and then sets Op.Cursor so
// that later calls do nothing.
func (tx *txn) stopTogether(sv *supervisor) {
	if sv.record.Op.Cursor != 0 {
		return
	}
	children := slices.Collect(sv.children.All())
	if !sv.record.hasTemplate() {
		slices.Reverse(children)
	}
	for _, c := range children {
		switch c.Phase {
		case Unplaced:
			tx.drop(sv, c, nil)
		case Placed, Running:
			tx.stopSlot(sv, c, whyShutdown)
		}
		if sv.record.Op.Now {
			tx.killChild(c.Key)
		}
	}
	tx.editOp(sv).Cursor = sv.record.NextOrder
}
