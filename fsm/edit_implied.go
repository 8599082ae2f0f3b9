package fsm

import (
	"reflect"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// adoptImplied gives a tree the implied settings of a manifest, which restart nothing. It runs before the
// rollout, so that a child which is replaced already has the new time to stop. Adopting needs no feature gate,
// because the entries of a cluster version before 12 imply nothing.
func (tx *txn) adoptImplied(sv *supervisor, next *sup.Spec) {
	tx.adoptImpliedDeclarations(sv, next)
	specs := specsByID(next)
	for _, c := range slices.Collect(sv.children.All()) {
		to := specs[c.Key.Child]
		if next.ChildTemplate != nil {
			to = next.ChildTemplate
		}
		switch {
		case to == nil || c.Spec.OneOff:
		case c.IsSupervisor():
			if to.Supervisor != nil && c.Phase != Unplaced {
				tx.adoptImplied(tx.subtree(c), to.Supervisor)
			}
		case c.Spec.Behavior == sup.ExecBehavior:
			if spec, changed := c.ownSpec().Adopting(to); changed {
				c = tx.storeSpec(sv, c, new(spec))
				if c.PendingReason != "" && tx.has(feature.DroppedPins) { // the leader may now find it a node
					tx.editSlot(sv, c)
				}
			}
		}
	}
}

// adoptImpliedDeclarations does the same for the template and the sets without children, and records the origin.
func (tx *txn) adoptImpliedDeclarations(sv *supervisor, next *sup.Spec) {
	spec := *sv.record.Spec
	edited := !reflect.DeepEqual(spec.Origin, next.Origin)
	spec.Origin = next.Origin
	if spec.ChildTemplate != nil && next.ChildTemplate != nil {
		template, changed := spec.ChildTemplate.Adopting(next.ChildTemplate)
		spec.ChildTemplate, edited = &template, edited || changed
	}
	declared := make(map[sup.ChildID]*sup.ChildSpec, len(next.EmptySets))
	for i := range next.EmptySets {
		declared[next.EmptySets[i].Spec.ID] = &next.EmptySets[i].Spec
	}
	spec.EmptySets = slices.Clone(spec.EmptySets)
	for i, set := range spec.EmptySets {
		if to := declared[set.Spec.ID]; to != nil {
			adopted, changed := set.Spec.Adopting(to)
			spec.EmptySets[i].Spec, edited = adopted, edited || changed
		}
	}
	if edited {
		tx.edit(sv).Spec = &spec
	}
}
