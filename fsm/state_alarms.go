package fsm

import "iter"

// Sleeping yields the passive children that have an alarm.
func (s *State) Sleeping() iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		for sv := range s.supervisors.All() {
			if sv.kept == 0 {
				continue
			}
			for c := range sv.children.All() {
				if _, ok := c.WakeAt(); ok && !yield(c) {
					return
				}
			}
		}
	}
}
