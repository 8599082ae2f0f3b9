package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A global name belongs to one child, wherever it runs (S43), and is released when the child is
// removed. Children of a restarting subtree keep their names while they have no records.

// setName registers or unregisters a name at a client's request.
func (tx *txn) setName(c *SetName) Result {
	k, taken := tx.names.Holder(c.Name)
	switch child := tx.Child(c.Key); {
	case !tx.has(feature.GlobalNames):
		return refused(&sup.Problem{Code: sup.CodeOlderNodes, Detail: "names are new; run `supnode cluster upgrade` first"})
	case c.Key == sup.Key{}: // the request unregisters the name
		if !taken {
			return refused(&sup.Problem{Code: sup.CodeNameNotFound, Name: c.Name, Detail: tx.text("name %q is not registered", c.Name)})
		}
		tx.names.Release(c.Name)
		tx.markEdited(k.Supervisor)
		return done(k.Supervisor, k.Child)
	case child == nil:
		return refused(tx.NoChild(c.Key))
	case child.IsSupervisor():
		return refused(sup.InvalidSpec([]sup.FieldError{
			{Location: "child", Message: tx.text("child %s is a supervisor; only workers can have names", c.Key)},
		}))
	case taken && k != c.Key:
		return refused(tx.nameTaken(c.Name, k))
	case taken: // the child has this name already
	case len(tx.names.Of(c.Key)) >= sup.MaxNamesOfChild:
		return refused(tx.quota(c.Key.Supervisor, c.Key.Child, "names of a child", sup.MaxNamesOfChild))
	case tx.names.Len() >= maxNames:
		return refused(tx.quota(c.Key.Supervisor, c.Key.Child, "names of children", maxNames))
	default:
		tx.names.Assign(c.Name, c.Key)
		tx.markEdited(c.Key.Supervisor)
	}
	return done(c.Key.Supervisor, c.Key.Child)
}

// assignNames registers the unclaimed names in the specs of children and their descendants.
func (tx *txn) assignNames(n sup.Name, children ...sup.ChildSpec) {
	for name, k := range sup.Named(n, children) {
		if _, taken := tx.names.Holder(name); !taken && tx.names.Len() < maxNames {
			tx.names.Assign(name, k)
		}
	}
}

// updateNames updates the children's names to match the new manifest. A name taken since the apply began
// is reported as a failure.
func (tx *txn) updateNames(sv *supervisor, next *sup.Spec) {
	if tx.names.Len() == 0 && !hasNames(next.Children) {
		return
	}
	for _, c := range next.Children {
		k := sup.Key{Supervisor: next.Name, Child: c.ID}
		for _, name := range tx.names.Of(k) {
			if !slices.Contains(c.Names, name) {
				tx.names.Release(name)
			}
		}
	}
	for name, k := range sup.Named(next.Name, next.Children) {
		if below := tx.supervisors.Get(k.Supervisor); below != sv && below != nil &&
			below.record.Status == sup.StatusRunning && tx.Child(k) == nil {
			continue // the child has exited for good, and its sub-supervisor still runs
		}
		if tx.has(feature.WorkerNames) && !tx.canHoldName(k) {
			continue
		}
		var p *sup.Problem
		switch was, taken := tx.names.Holder(name); {
		case taken && !within(was.Supervisor, TopLevel(next.Name)):
			p = tx.nameTaken(name, was)
		case !taken && tx.names.Len() >= maxNames:
			p = tx.quota(k.Supervisor, k.Child, "names of children", maxNames)
		default:
			tx.names.Assign(name, k)
			continue
		}
		tx.editOp(sv).addFailure(p)
	}
}

func hasNames(children []sup.ChildSpec) bool {
	for range sup.Named("", children) {
		return true
	}
	return false
}

// releaseNames releases the names of a removed child. Children of a stopping subtree keep theirs,
// because the subtree may restart.
func (tx *txn) releaseNames(sv *supervisor, c *Child) {
	if _, nested := sv.record.Name.Parent(); tx.names.Len() == 0 || nested && sv.record.stopping() {
		return
	}
	tx.names.Release(tx.names.Of(c.Key)...)
	if c.IsSupervisor() {
		tx.names.ReleaseAll(func(k sup.Key) bool { return within(k.Supervisor, c.Key.Supervisor.Sub(c.Key.Child)) })
	}
}

// releaseUnusedNames releases the names of initial children that were never added because the start ended.
func (tx *txn) releaseUnusedNames(n sup.Name, rest []sup.ChildSpec) {
	if _, nested := n.Parent(); !nested {
		for name, k := range sup.Named(n, rest) {
			if holder, _ := tx.names.Holder(name); holder == k {
				tx.names.Release(name)
			}
		}
	}
}

// replaceSubtreeNames releases the global names below c and registers those in spec, if c is or
// becomes a sub-supervisor. If c remains a worker, updateNames changes its names later.
func (tx *txn) replaceSubtreeNames(sv *supervisor, c *Child, spec *sup.ChildSpec) {
	if c.IsSupervisor() || spec.Supervisor != nil {
		tx.releaseNames(sv, c)
		tx.assignNames(sv.record.Name, *spec)
	}
}

// pruneNames releases the names of children, and their descendants, that a restarted supervisor no
// longer has.
func (tx *txn) pruneNames(n sup.Name, children []sup.ChildSpec) {
	var starting map[sup.ChildID]bool
	tx.names.ReleaseAll(func(k sup.Key) bool {
		if !within(k.Supervisor, n) {
			return false
		}
		for k.Supervisor != n {
			k, _ = k.Supervisor.Parent()
		}
		if starting == nil {
			starting = make(map[sup.ChildID]bool, len(children))
			for i := range children {
				starting[children[i].ID] = true
			}
		}
		return !starting[k.Child]
	})
}

// releaseStaleNames releases the names of a worker whose id a supervisor takes after a subtree restart.
func (tx *txn) releaseStaleNames(c *Child) {
	if tx.has(feature.WorkerNames) && c.IsSupervisor() {
		tx.names.Release(tx.names.Of(c.Key)...)
	}
}
