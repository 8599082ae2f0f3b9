package fsm

import sup "github.com/supnode/supnode/supervisor"

// CheckpointUsage returns the bytes that count towards a supervisor's MaxCheckpoints, and the first child
// whose checkpoint has at least the given size, if any.
func (s *State) CheckpointUsage(n sup.Name, size int) (total int, large *Child) {
	sv := s.supervisors.Get(n)
	if sv == nil {
		return 0, nil
	}
	for c := range sv.children.All() {
		if c.Kept.size() >= size {
			return sv.kept, c
		}
	}
	return sv.kept, nil
}
