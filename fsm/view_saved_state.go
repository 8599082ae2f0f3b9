package fsm

import sup "github.com/supnode/supnode/supervisor"

// HasStateAt reports whether removing the supervisor or child at a path would delete saved state.
func (s *State) HasStateAt(path sup.Name) bool {
	k, isChild := path.Parent()
	t := s.trees.Get(TopLevel(path))
	if t == nil {
		return false
	}
	if isChild && s.holdsState(s.Child(k)) || !isChild && s.runsWithState(s.supervisors.Get(path)) {
		return true
	}
	if !isChild && t.Stopped != nil && s.retainedKeyWithState(t) != nil {
		return true
	}
	if s.messages.toTree[path] > 0 { // they outlive a child, but not the purge of its tree
		return true
	}
	for d := range t.detached.All() {
		if (d.Key == k || within(d.Key.Supervisor, path)) && s.isLasting(t, d) {
			return true
		}
	}
	for r := range t.removed.All() {
		if within(r.id.path, path) || isChild && r.keys.Get(k) != nil {
			return true
		}
	}
	return false
}

// holdsState reports whether c, which may be nil, or a child in its subtree has a checkpoint, an alarm or the
// arguments of a key.
func (s *State) holdsState(c *Child) bool {
	if c == nil {
		return false
	}
	if c.IsSupervisor() {
		return s.runsWithState(s.subtree(c))
	}
	rec := s.Supervisor(c.Key.Supervisor)
	return c.Kept.isState() || rec.isKey(c.Key.Child) && rec.hasOwnArgs(c)
}

// runsWithState reports whether holdsState is true of a child of sv, which may be nil.
func (s *State) runsWithState(sv *supervisor) bool {
	if sv == nil || sv.kept == 0 && sv.subs == 0 && !sv.record.hasTemplate() {
		return false
	}
	for c := range sv.children.All() {
		if s.holdsState(c) {
			return true
		}
	}
	return false
}
