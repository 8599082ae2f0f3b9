package fsm

import (
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// During an apply, new children are appended to the start order. This file corrects that order afterwards, because
// a supervisor stops its children in reverse (S13).

// reorder gives the children the order of a manifest (S6). The manifest names all children except the
// one-off commands, which come last.
func (tx *txn) reorder(sv *supervisor, specs []sup.ChildSpec) {
	listed := make([]*Child, len(specs))
	for i := range specs {
		listed[i] = sv.children.Get(specs[i].ID)
	}
	tx.setOrder(sv, append(listed, sv.oneOffs()...))
}

// setOrder replaces the start order with a list of all children.
func (tx *txn) setOrder(sv *supervisor, all []*Child) {
	rec := tx.edit(sv)
	children := newSupervisor(rec).children // an empty list
	for _, c := range all {
		c = tx.editChild(sv, c)
		rec.NextOrder++
		c.Order = rec.NextOrder
		ordered.Add(&children, c)
	}
	sv.children = children // no Order has decreased, so dueFrom remains valid
}

// restoreOrder moves the new child c to the place that it had before its removal, unless that is 0.
func (sv *supervisor) restoreOrder(c *Child, order uint64) {
	if order != 0 {
		c.Order = order
		ordered.SortLast(&sv.children, byStartOrder)
	}
}

// orderDependenciesFirst moves each child before the first one that names it in after. A rolling update that ends early
// never adopts the order of its manifest, although its completed replacements may depend on new children.
func (tx *txn) orderDependenciesFirst(sv *supervisor) {
	if !tx.has(feature.RestoredOrder) || sv.record.Spec.Strategy != sup.OneForOne {
		return
	}
	current := ordered.Copy(&sv.children)
	unvisited := map[sup.ChildID][]*Child{} // by the name that after uses
	for _, c := range current {
		id := c.Spec.ManifestID()
		unvisited[id] = append(unvisited[id], c)
	}
	sorted := make([]*Child, 0, len(current))
	seen := map[*Child]bool{} // a failed apply can leave a cycle
	var visit func([]*Child)
	visit = func(children []*Child) {
		for _, c := range children {
			if seen[c] {
				continue
			}
			seen[c] = true
			for _, id := range c.Spec.After {
				needed := unvisited[id]
				delete(unvisited, id)
				visit(needed)
			}
			sorted = append(sorted, c)
		}
	}
	visit(current)
	if !slices.Equal(sorted, current) {
		tx.setOrder(sv, sorted)
	}
}
