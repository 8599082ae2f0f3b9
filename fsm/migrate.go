package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// migrateToV3 runs when the state is upgraded to version 3. It also repairs two inconsistencies that
// version 2 can reach. Until now Apply had to reproduce them and Check to accept them, because
// replicas that run the older release compute the same state.
func (s *State) migrateToV3() {
	for sv := range s.supervisors.all() {
		rec := sv.record
		if topLevel(rec.Name) == rec.Name && rec.Status != sup.StatusStopped {
			s.ensureTree(rec.Name)
		}
		if !s.validWindow(rec) {
			stamps := slices.Sorted(slices.Values(rec.Stamps))
			s.edit(sv).Stamps = slices.DeleteFunc(stamps, func(at int64) bool { return at > s.clock && !rec.intensity().Waits() })
		}
	}
	s.names.releaseAll(func(k sup.Key) bool { return !s.canHoldName(k) })
}
