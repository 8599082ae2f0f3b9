package fsm

import (
	"iter"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Origin returns the origin of a running or stopped app, or nil. It outlasts a rollback to a revision without one.
func (s *State) Origin(app sup.Name) *sup.Origin {
	if rec := s.Supervisor(app); rec != nil && rec.Spec.Origin != nil {
		return rec.Spec.Origin
	}
	t := s.trees.Get(app)
	if t == nil {
		return nil
	}
	if t.Stopped != nil && t.Stopped.Spec.Origin != nil { // an apply that changes only the origin adds no revision
		return t.Stopped.Spec.Origin
	}
	for _, r := range slices.Backward(t.Revisions) {
		if r.Spec.Origin != nil {
			return r.Spec.Origin
		}
	}
	return nil
}

// Origins yields the running and stopped apps that have an origin.
func (s *State) Origins() iter.Seq2[sup.Name, *sup.Origin] {
	return func(yield func(sup.Name, *sup.Origin) bool) {
		for t := range s.trees.All() {
			if origin := s.Origin(t.Name); origin != nil && !yield(t.Name, origin) {
				return
			}
		}
	}
}
