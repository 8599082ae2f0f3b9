package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// handleCrash restarts a failed child and its group if the restart intensity allows. The nodes in avoid
// are used only as a last resort.
func (tx *txn) handleCrash(sv *supervisor, c *Child, avoid []sup.NodeName) {
	if c.Key == tx.unleased { // the child exited while its node had no lease, which does not count (K6)
		tx.queueRecovery(sv, c, avoid...)
		return
	}
	if c.outOfRetries() { // the child stays down
		if !c.Started() {
			c = tx.editChild(sv, c)
			c.waiveFirstStart()
			tx.countInitDone(sv)
		}
		tx.significantEnds(sv, c)
		return
	}
	if sv.crashIsUncounted(c) || tx.triesSecret(c) {
		tx.restartGroup(sv, tx.retryUncounted(sv, c, avoid))
		return
	}
	delayedUntil, ok := tx.countCrash(sv, c)
	if !ok {
		tx.exceeded(sv)
		return
	}
	tx.edit(sv).TotalRestarts++
	c = tx.queueRecovery(sv, c, avoid...)
	tx.applyBackoff(c, c.Spec.Backoff)
	if tx.has(feature.CrashRelocation) && c.Spec.Backoff == nil && delayedUntil > 0 {
		c.Crashes++ // waiting for the window is a backoff too
	}
	tx.avoidFailingNode(c)
	// A child that restarts alone carries the delay itself. For a group, the operation carries it.
	if _, alone := sv.record.Spec.Strategy.Reach(c.Order); alone {
		c.NotBefore = max(c.NotBefore, delayedUntil)
	}
	tx.restartGroup(sv, c)
	if sv.record.Op != nil && delayedUntil > 0 && sv.record.Spec.Strategy.InOrder() {
		tx.editOp(sv).NotBefore = delayedUntil
	}
}

// triesSecret reports whether a secret of the worker c was rotated and c has yet to run well with
// the new value. Its crashes then back off instead of counting: reverting the secret could not
// bring back a supervisor that has stopped (S54).
func (s *State) triesSecret(c *Child) bool {
	since := cmp.Or(c.Proven, c.StartedAt)
	hasRunAsWorker := since != 0 && !c.IsSupervisor()
	if !s.has(feature.SecretProbation) || !hasRunAsWorker || s.secrets.Len() == 0 {
		return false
	}
	return slices.ContainsFunc(c.Spec.SecretNames(), func(name string) bool {
		secret := s.Secret(name)
		return secret != nil && secret.Puts > 1 && secret.UpdatedAt > since
	})
}

// announcedRestartInterval is the least time between starts that end in an announced crash. An actor
// announces a crash (Checkpoint.Crashing) if the retries of the alarm or message have their own backoff.
// That backoff is lost if the actor's init sets the alarm again.
const announcedRestartInterval = int64(time.Second)

// restartPaced restarts a child alone after a crash or rollback that does not count. The incarnation
// had started at cluster time since.
func (tx *txn) restartPaced(sv *supervisor, c *Child, since int64) *Child {
	c = tx.queueRecovery(sv, c)
	if earliest := since + announcedRestartInterval; earliest > tx.clock {
		c.NotBefore = earliest
	}
	return c
}

// countCrash records a crash in its restart window (S15). If the window is full, either ok is false and
// the supervisor must stop, or delayedUntil is the cluster time of the delayed restart. Otherwise
// delayedUntil is 0.
func (tx *txn) countCrash(sv *supervisor, c *Child) (delayedUntil int64, ok bool) {
	rec := tx.edit(sv)
	w := tx.windowOf(sv, c)
	stamps, ok := w.Count(w.stamps, tx.clock)
	if !ok && w.waits {
		stamps, delayedUntil = w.Delay(w.stamps, tx.clock)
		ok = true
		tx.emit(sup.Event{Type: sup.EventRestartIntensityExceeded, Supervisor: rec.Name,
			Child: c.Key.Child, MaxRestarts: &w.MaxRestarts, Within: &w.Within,
			Reason: tx.text("the restart is delayed until the restart window allows it")})
	}
	if tx.has(feature.SortedWindows) && !slices.IsSorted(stamps) { // a delayed restart was recorded ahead of the clock
		stamps = slices.Sorted(slices.Values(stamps))
	}
	if w.own {
		tx.editChild(sv, c).Window = &Window{Stamps: stamps}
	} else {
		rec.Stamps = stamps
	}
	return delayedUntil, ok
}

// hasIsolatedRestarts reports whether c has a restart window of its own, and waits when that is
// full, whatever its supervisor's restart_intensity.exceeded says. Its crashes never stop its siblings.
func (s *State) hasIsolatedRestarts(sv *supervisor, c *Child) bool {
	isolatedByKind := s.has(feature.IsolatedRestarts) && (c.OnDemand || c.Spec.PerNode)
	return isolatedByKind || s.isIsolatedKey(sv, c)
}

// restartWindow is the limit that applies to a child's crash.
type restartWindow struct {
	sup.Intensity
	stamps []int64
	own    bool // it is the child's rather than the supervisor's
	waits  bool // exceeding it delays the restart instead of stopping the supervisor
}

// windowOf returns the restart window for a child's crash. A child has its own window if it restarts alone
// and a full window only delays it. Other children share the supervisor's window.
func (s *State) windowOf(sv *supervisor, c *Child) restartWindow {
	rec := sv.record
	w := restartWindow{Intensity: rec.intensity(), stamps: rec.Stamps}
	_, alone := rec.Spec.Strategy.Reach(c.Order)
	isolated := alone && s.hasIsolatedRestarts(sv, c)
	w.waits = isolated || w.Waits() && s.mayDelayRestart(rec, c)
	if isolated {
		w.MaxRestarts = max(w.MaxRestarts, 1) // a window without room would never allow a restart
	}
	if alone && w.waits {
		w.own, w.stamps = true, nil
		if c.Window != nil {
			w.stamps = c.Window.Stamps
		}
	}
	return w
}

// mayDelayRestart reports whether exceeded: wait applies to a crash of c. It does not if c is a
// sub-supervisor, or if the delay would hold up the start of the supervisor (S12).
func (s *State) mayDelayRestart(rec *Supervisor, c *Child) bool {
	switch {
	case c.IsSupervisor():
		return false
	case !rec.starting() || rec.Spec.Compose:
		return true
	}
	wasReady := c.LastNode != ""
	return wasReady && rec.Spec.Strategy == sup.OneForOne && s.has(feature.ProtectedStarts)
}

// restartsNow reports whether the restart window has room for a crash of a child.
func (s *State) restartsNow(sv *supervisor, c *Child) bool {
	w := s.windowOf(sv, c)
	_, ok := w.Count(w.stamps, s.clock)
	return ok
}
