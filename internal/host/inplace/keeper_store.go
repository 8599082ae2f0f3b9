package inplace

// records holds the frames that have put them, by name.
type records map[string]frame

func (r records) drop(name string) {
	r[name].close()
	delete(r, name)
}

func (r records) dropAll() {
	for name := range r {
		r.drop(name)
	}
}

// store is the state of a keeper.
type store struct {
	// complete has the records from which another process could continue, and is nil if there are none.
	// After a Commit, it is the same map as current.
	complete, current records
	committed         bool
	// broken means that a record was lost, so that no Commit counts until the next Begin.
	broken bool
}

// apply carries out a frame from the node, and takes ownership of its descriptors.
func (s *store) apply(f frame) {
	switch {
	case f.Dismiss || f.truncated:
		f.close()
		s.complete.dropAll()
		s.current.dropAll()
		*s = store{current: records{}, broken: true}
	case f.Begin:
		s.revert()
		s.current, s.committed, s.broken = records{}, false, false
	case s.broken:
		f.close()
	case f.Put != "":
		s.current.drop(f.Put)
		s.current[f.Put] = f
	case f.Drop != "":
		s.current.drop(f.Drop)
	case f.Commit && !s.committed:
		s.complete.dropAll()
		s.complete, s.committed = s.current, true
	}
}

// revert drops the records that were not committed, and reports whether complete ones remain.
func (s *store) revert() bool {
	if !s.committed {
		s.current.dropAll()
	}
	if s.complete != nil {
		s.current, s.committed = s.complete, true
	}
	return s.committed
}
