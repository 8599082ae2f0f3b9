package fsm

import (
	"iter"

	sup "github.com/supnode/supnode/supervisor"
)

// Sleeping yields the passive children that have an alarm.
func (s *State) Sleeping() iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		for sv := range s.supervisors.All() {
			if sv.kept == 0 { // alarms are part of checkpoints, and no child of sv has a checkpoint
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

// WithAlarms yields the children of a supervisor that have alarms and whose Order is above after.
func (s *State) WithAlarms(n sup.Name, after uint64) iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		sv := s.supervisors.Get(n)
		if sv == nil {
			return
		}
		for _, c := range sv.rowsAfter(after) {
			if c != nil && c.Kept != nil && c.Kept.Alarms != nil && !yield(c) {
				return
			}
		}
	}
}
