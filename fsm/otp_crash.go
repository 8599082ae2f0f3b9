package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// handleCrash restarts a failed child and its group if the restart intensity allows. The nodes in avoid
// are used only as a last resort.
func (tx *txn) handleCrash(sv *supervisor, c *Child, avoid []sup.NodeName) {
	if c.Key == tx.unleased {
		tx.queueRestart(sv, c, avoid...)
		return
	}
	if sv.crashIsUncounted(c) {
		c = tx.queueRestart(sv, c, avoid...)
		tx.applyBackoff(c, c.backoff())
		tx.avoidFailingNode(c)
		return
	}
	room, ok := tx.countCrash(sv, c)
	if !ok {
		tx.exceeded(sv)
		return
	}
	tx.edit(sv).TotalRestarts++
	c = tx.queueRestart(sv, c, avoid...)
	tx.applyBackoff(c, c.Spec.Backoff)
	if tx.has(feature.CrashRelocation) && c.Spec.Backoff == nil && room > 0 {
		c.Crashes++ // waiting for the window is a backoff too
	}
	tx.avoidFailingNode(c)
	if _, alone := sv.record.Spec.Strategy.Reach(c.Order); alone {
		c.NotBefore = max(c.NotBefore, room)
	}
	tx.restartGroup(sv, c)
	if sv.record.Op != nil && room > 0 && sv.record.Spec.Strategy.InOrder() {
		tx.editOp(sv).NotBefore = room
	}
}

// countCrash records a crash in its restart window (S15). If the window is full, either ok is false and
// the supervisor must stop, or room is the cluster time of the delayed restart.
func (tx *txn) countCrash(sv *supervisor, c *Child) (room int64, ok bool) {
	rec := tx.edit(sv)
	in := rec.intensity()
	window, own, waits := sv.window(c)
	stamps, ok := in.Count(window, tx.clock)
	if !ok && waits {
		stamps, room = in.Delay(window, tx.clock)
		ok = true
		tx.emit(sup.Event{Type: sup.EventRestartIntensityExceeded, Supervisor: rec.Name, Child: c.Key.Child, MaxRestarts: &in.MaxRestarts, Within: &in.Within,
			Reason: tx.text("the restart is delayed until the restart window allows it")})
	}
	if tx.has(feature.SortedWindows) && !slices.IsSorted(stamps) { // a delayed restart was recorded ahead of the clock
		stamps = slices.Sorted(slices.Values(stamps))
	}
	if own {
		tx.editChild(sv, c).Window = &Window{Stamps: stamps}
	} else {
		rec.Stamps = stamps
	}
	return room, ok
}

// window returns the restart window for a child's crash. Independent children under exceeded: wait
// have their own; others share the supervisor's. waits is false if exceeding the limit stops the
// supervisor.
func (sv *supervisor) window(c *Child) (stamps []int64, own, waits bool) {
	rec := sv.record
	waits = rec.intensity().Waits() && !rec.starting() && !c.IsSupervisor()
	if _, alone := rec.Spec.Strategy.Reach(c.Order); !alone || !waits {
		return rec.Stamps, false, waits
	}
	if c.Window != nil {
		stamps = c.Window.Stamps
	}
	return stamps, true, true
}

// restartsNow reports whether the restart window has room for a crash of a child.
func (s *State) restartsNow(sv *supervisor, c *Child) bool {
	stamps, _, _ := sv.window(c)
	_, ok := sv.record.intensity().Count(stamps, s.clock)
	return ok
}
