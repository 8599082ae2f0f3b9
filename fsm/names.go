package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A global name belongs to one child, wherever it runs (S43), and is released when the child is
// removed. Children of a restarting subtree keep their names while they have no records.

// Named is a global name and the child that holds it.
type Named struct {
	Name string  `cbor:"1,keyasint"`
	Key  sup.Key `cbor:"2,keyasint"`
}

// SetName registers a free name for a child, or unregisters the name if Key is zero.
type SetName struct {
	Name string  `cbor:"1,keyasint"`
	Key  sup.Key `cbor:"2,keyasint"`
}

// names is the table of global names.
type names struct {
	of map[string]sup.Key
	by map[sup.Key][]string // sorted
}

func newNames() names { return names{of: map[string]sup.Key{}, by: map[sup.Key][]string{}} }

// Assign gives a name to a child, replacing any previous holder.
func (t *names) Assign(name string, k sup.Key) {
	t.Release(name)
	t.of[name] = k
	all := t.by[k]
	at, _ := slices.BinarySearch(all, name)
	t.by[k] = slices.Insert(slices.Clone(all), at, name)
}

// Release frees a name.
func (t *names) Release(name string) {
	k, had := t.of[name]
	if !had {
		return
	}
	delete(t.of, name)
	rest := slices.DeleteFunc(slices.Clone(t.by[k]), func(n string) bool { return n == name })
	t.by[k] = rest
	if len(rest) == 0 {
		delete(t.by, k)
	}
}

// ReleaseAll releases the names of all matching children.
func (t *names) ReleaseAll(meant func(sup.Key) bool) {
	for name, k := range t.of { // any order: each by itself
		if meant(k) {
			t.Release(name)
		}
	}
}

// list is the table by name.
func (t *names) list() []Named {
	var all []Named
	for name, k := range t.of { // any order: sorted below
		all = append(all, Named{name, k})
	}
	slices.SortFunc(all, func(a, b Named) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// NameOf returns the child that holds a name, or false.
func (s *State) NameOf(name string) (sup.Key, bool) {
	k, ok := s.names.of[name]
	return k, ok
}

// Names returns up to limit names that sort after the given one, and whether there are more.
func (s *State) Names(after string, limit int) (list []Named, more bool) {
	behind := slices.DeleteFunc(slices.Collect(maps.Keys(s.names.of)), func(n string) bool { return n <= after })
	slices.Sort(behind)
	for _, name := range behind[:min(limit, len(behind))] {
		list = append(list, Named{name, s.names.of[name]})
	}
	return list, len(behind) > limit
}

// setName registers or unregisters a name at a client's request.
func (tx *txn) setName(c *SetName) Result {
	k, had := tx.names.of[c.Name]
	switch child := tx.Child(c.Key); {
	case !tx.has(feature.GlobalNames):
		return refused(&sup.Problem{Code: sup.CodeOlderNodes, Detail: "names are new; run `supnode cluster upgrade` first"})
	case c.Key == sup.Key{}:
		if !had {
			return refused(&sup.Problem{Code: sup.CodeNameNotFound, Name: c.Name, Detail: tx.text("name %q is not registered", c.Name)})
		}
		tx.names.Release(c.Name)
		tx.markEdited(k.Supervisor)
		return done(k.Supervisor, k.Child)
	case child == nil:
		return refused(tx.NoChild(c.Key))
	case child.IsSupervisor():
		return refused(sup.InvalidSpec([]sup.FieldError{{Location: "child", Message: tx.text("child %s is a supervisor; only workers can have names", c.Key)}}))
	case had && k != c.Key:
		return refused(tx.nameTaken(c.Name, k))
	case had:
	case len(tx.names.by[c.Key]) >= sup.MaxNamesOfChild:
		return refused(tx.quota(c.Key.Supervisor, c.Key.Child, "names of a child", sup.MaxNamesOfChild))
	case len(tx.names.of) >= MaxNames:
		return refused(tx.quota(c.Key.Supervisor, c.Key.Child, "names of children", MaxNames))
	default:
		tx.names.Assign(c.Name, c.Key)
		tx.markEdited(c.Key.Supervisor)
	}
	return done(c.Key.Supervisor, c.Key.Child)
}

func (s *State) nameTaken(name string, k sup.Key) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNameTaken, Name: name, Supervisor: k.Supervisor, Child: k.Child,
		Detail: s.text("child %s already has the name %q; choose another name or unregister it first", k, name)}
}

// mayName rejects children whose names are taken. Names held under own are available, because an
// apply reassigns them.
func (s *State) mayName(n sup.Name, children []sup.ChildSpec, own sup.Name) *sup.Problem {
	more := 0
	for name := range sup.Named(n, children) {
		switch k, had := s.names.of[name]; {
		case !had:
			more++
		case own == "" || !within(k.Supervisor, own):
			return s.nameTaken(name, k)
		}
	}
	if more > 0 && len(s.names.of)+more > MaxNames {
		return s.quota(n, "", "names of children", MaxNames)
	}
	return nil
}

// within reports whether a supervisor equals another or is its descendant.
func within(n, of sup.Name) bool {
	return n == of || strings.HasPrefix(string(n), string(of)+"/")
}

// assignNames registers the unclaimed names in the specs of children and their descendants.
func (tx *txn) assignNames(n sup.Name, children ...sup.ChildSpec) {
	for name, k := range sup.Named(n, children) {
		if _, had := tx.names.of[name]; !had && len(tx.names.of) < MaxNames {
			tx.names.Assign(name, k)
		}
	}
}

// updateNames updates the children's names to match the new manifest. A name taken since the apply began
// is reported as a failure.
func (tx *txn) updateNames(sv *supervisor, next *sup.Spec) {
	if len(tx.names.of) == 0 && !hasNames(next.Children) {
		return
	}
	for _, c := range next.Children {
		k := sup.Key{Supervisor: next.Name, Child: c.ID}
		for _, name := range tx.names.by[k] {
			if !slices.Contains(c.Names, name) {
				tx.names.Release(name)
			}
		}
	}
	for name, k := range sup.Named(next.Name, next.Children) {
		if below := tx.supervisors.Get(k.Supervisor); below != sv && below != nil && below.record.Status == sup.StatusRunning && tx.Child(k) == nil {
			continue // it exited permanently in a tree that still runs
		}
		if tx.has(feature.WorkerNames) && !tx.canHoldName(k) {
			continue
		}
		var p *sup.Problem
		switch was, had := tx.names.of[name]; {
		case had && !within(was.Supervisor, topLevel(next.Name)):
			p = tx.nameTaken(name, was)
		case !had && len(tx.names.of) >= MaxNames:
			p = tx.quota(k.Supervisor, k.Child, "names of children", MaxNames)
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
	if _, sub := sv.record.Name.Parent(); len(tx.names.of) == 0 || sub && sv.record.stopping() {
		return
	}
	for _, name := range tx.names.by[c.Key] {
		tx.names.Release(name)
	}
	if c.IsSupervisor() {
		tx.names.ReleaseAll(func(k sup.Key) bool { return within(k.Supervisor, c.Key.Supervisor.Sub(c.Key.Child)) })
	}
}

// releaseUnusedNames releases the names of initial children that were never added because the start ended.
func (tx *txn) releaseUnusedNames(n sup.Name, rest []sup.ChildSpec) {
	if _, sub := n.Parent(); !sub {
		for name, k := range sup.Named(n, rest) {
			if tx.names.of[name] == k {
				tx.names.Release(name)
			}
		}
	}
}

// renameTree registers the names in a sub-supervisor's new spec. Workers get theirs when the apply
// completes.
func (tx *txn) renameTree(sv *supervisor, c *Child, spec *sup.ChildSpec) {
	if c.IsSupervisor() || spec.Supervisor != nil {
		tx.releaseNames(sv, c)
		tx.assignNames(sv.record.Name, *spec)
	}
}

// pruneNames releases the names of children, and their descendants, that a restarted supervisor no
// longer has.
func (tx *txn) pruneNames(n sup.Name, children []sup.ChildSpec) {
	var start map[sup.ChildID]bool
	tx.names.ReleaseAll(func(k sup.Key) bool {
		if !within(k.Supervisor, n) {
			return false
		}
		for k.Supervisor != n {
			k, _ = k.Supervisor.Parent()
		}
		if start == nil {
			start = make(map[sup.ChildID]bool, len(children))
			for i := range children {
				start[children[i].ID] = true
			}
		}
		return !start[k.Child]
	})
}

// asNamed is the spec of a child with the names that it has now.
func (s *State) asNamed(c *Child) *sup.ChildSpec {
	if len(s.names.of) == 0 && len(c.LatestSpec().Names) == 0 { // as of very many
		return c.LatestSpec()
	}
	spec := *c.LatestSpec()
	spec.Names = s.names.by[c.Key]
	return &spec
}

// canHoldName reports whether k is a worker, or may become one when its subtree starts.
func (s *State) canHoldName(k sup.Key) bool {
	if c := s.Child(k); c != nil {
		return !c.IsSupervisor()
	}
	if rec := s.Supervisor(k.Supervisor); rec != nil && (rec.starting() || rec.Status == sup.StatusRunning) {
		return rec.starting() && declares(rec.Name, rec.Op.Rest, k)
	}
	_, nested := k.Supervisor.Parent()
	return nested
}

// releaseStaleNames releases the names of a worker whose id a supervisor takes after a subtree restart.
func (tx *txn) releaseStaleNames(c *Child) {
	if tx.has(feature.WorkerNames) && c.IsSupervisor() {
		for _, name := range tx.names.by[c.Key] {
			tx.names.Release(name)
		}
	}
}

// checkNames: C15.
func (s *State) checkNames() error {
	if len(s.names.of) > MaxNames {
		return fmt.Errorf("C15: %d names are registered", len(s.names.of))
	}
	listed := 0
	for k, all := range s.names.by { // any order: each by itself
		listed += len(all)
		if !slices.IsSorted(all) || len(all) == 0 {
			return fmt.Errorf("C15: child %s has the names %q", k, all)
		}
		for _, name := range all {
			if s.names.of[name] != k {
				return fmt.Errorf("C15: the name %q is child %s's, not %s's", name, s.names.of[name], k)
			}
		}
		if s.has(feature.WorkerNames) && !s.canHoldName(k) { // see migrateToV3
			return fmt.Errorf("C15: child %s has the names %q but does not exist", k, all)
		}
	}
	if listed != len(s.names.of) {
		return fmt.Errorf("C15: %d names are registered, but children have %d", len(s.names.of), listed)
	}
	return nil
}
