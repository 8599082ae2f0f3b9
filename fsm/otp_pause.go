package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// ageRestartWindows moves the counted restarts into the past by the length of a local node's pause (S15).
// Cluster time omits the pause, so crashes would otherwise seem more frequent than they are.
func (tx *txn) ageRestartWindows(paused int64) {
	if paused <= 0 || !tx.has(feature.AgedWindows) {
		return
	}
	for sv := range tx.supervisors.All() {
		in := sv.record.intensity()
		if stamps := sv.record.Stamps; len(stamps) > 0 {
			tx.edit(sv).Stamps = tx.agedStamps(in, stamps, paused)
		}
		for c := range sv.children.All() {
			if c.Window != nil && len(c.Window.Stamps) > 0 {
				tx.editChild(sv, c).Window = &Window{Stamps: tx.agedStamps(in, c.Window.Stamps, paused)}
			}
		}
	}
}

// agedStamps returns the restart times that are still in the window after a pause.
func (s *State) agedStamps(in sup.Intensity, stamps []int64, paused int64) (aged []int64) {
	for _, at := range stamps {
		if at <= s.clock { // a delayed restart keeps its time, because a pause does not shorten delays
			at -= paused
		}
		if s.clock-at <= int64(in.Within) {
			aged = append(aged, at)
		}
	}
	return aged
}
