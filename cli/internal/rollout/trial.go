package rollout

import (
	"cmp"
	"time"

	"github.com/supnode/supnode/supervisor"
)

// A verdict says whether a watched child has stayed up.
type verdict uint8

const (
	verdictOpen verdict = iota
	verdictPassed
	verdictFailed
)

const (
	// maxProof bounds the run that a crash requires, unless --watch is longer.
	maxProof = 30 * time.Second
	// recoveryTime is how long after the first look a child that may recover can begin further runs.
	recoveryTime = 30 * time.Second
	// maxLookGap is the time between two looks beyond which a whole run may have been missed.
	maxLookGap = time.Second
)

// requiredRun returns how long a child must run after an exit to have stayed up. A program may load for seconds
// before it crashes, so it must clearly outlast its earlier runs.
func requiredRun(exit *supervisor.Exit, watch time.Duration) time.Duration {
	switch {
	case exit.Reason == supervisor.ExitNormal:
		return watch
	case exit.LongestRun == 0: // an older cluster does not record it
		return max(watch, maxProof)
	}
	return max(watch, min(2*exit.LongestRun.Std(), maxProof))
}

// A trial follows one child. A child that has exited passes if it then completes its required run, as a worker
// does that exits by design, or until a sibling has migrated the database. It fails if that run ends early too,
// unless it may yet recover.
type trial struct {
	watch    time.Duration
	required time.Duration // see requiredRun
	lastExit time.Time
	crash    *supervisor.Exit // the last exit that was not normal, if any
	// excused is set until the end of the run that was in progress at the first look. That run may have begun
	// before the rollout brought what the child needs.
	excused  bool
	doubted  bool      // it has exited, or was not running
	upSince  time.Time // by this machine's clock; zero unless it is running
	lastLook time.Time
	began    time.Time
	nested   bool // it is in a new sub-supervisor
	// longestSeen is the longest run that this trial has seen end. It stands in for Exit.LongestRun, which an
	// older cluster does not record.
	longestSeen time.Duration
}

// newTrial begins with the first look at a child, at the given times of this machine and of the cluster.
func newTrial(ch supervisor.ChildInfo, watch time.Duration, now, clusterNow time.Time) *trial {
	t := &trial{watch: watch, required: watch, excused: ch.Incarnation != 0, lastLook: now, began: now}
	if exit := failedExit(ch); exit != nil {
		t.recordExit(exit)
	}
	if ch.Status == supervisor.StatusRunning && ch.StartedAt != nil { // it may have recovered during the rollout
		t.upSince = now.Add(-max(0, clusterNow.Sub(*ch.StartedAt)))
	}
	return t
}

func (t *trial) recordExit(exit *supervisor.Exit) {
	t.lastExit, t.doubted = exit.At, true
	t.required = requiredRun(exit, t.watch)
	if exit.Reason != supervisor.ExitNormal {
		t.crash = exit
	}
}

// mayHaveStayedUp reports whether the run that has ended since the last look can have had the required length.
func (t *trial) mayHaveStayedUp(now time.Time) bool {
	if t.upSince.IsZero() {
		return now.Sub(t.lastLook) >= max(t.required, maxLookGap)
	}
	return now.Sub(t.upSince) >= t.required
}

// mayRecover reports whether a child that has just exited gets another run. A worker that outlasts the watch
// before it crashes may be waiting for a database that is still starting. So may one that crashes at once. That
// is tolerated only in a new sub-supervisor, where deploys that pass with release 0.8 depend on it.
func (t *trial) mayRecover(ch supervisor.ChildInfo, now time.Time) bool {
	exit, nextRun := ch.LastExit, now
	if ch.RetryAt != nil {
		nextRun = now.Add(ch.RetryAt.Sub(exit.At))
	}
	longest := cmp.Or(exit.LongestRun.Std(), t.longestSeen)
	mayBeWaiting := t.nested || longest >= t.watch
	return exit.Reason == supervisor.ExitError && mayBeWaiting && nextRun.Sub(t.began) < recoveryTime
}

// observe returns the verdict after a look at the child.
func (t *trial) observe(ch supervisor.ChildInfo, now time.Time) verdict {
	exit := failedExit(ch)
	if exit != nil && !exit.At.Equal(t.lastExit) {
		t.recordExit(exit)
		if !t.upSince.IsZero() {
			t.longestSeen = max(t.longestSeen, now.Sub(t.upSince))
		}
		if !t.excused && !t.mayHaveStayedUp(now) && !t.mayRecover(ch, now) {
			return verdictFailed
		}
		t.excused, t.upSince = false, time.Time{}
	}
	t.lastLook = now
	if ch.Status == supervisor.StatusRunning {
		if t.upSince.IsZero() {
			t.upSince = now
		}
		if t.doubted && now.Sub(t.upSince) < t.required {
			return verdictOpen
		}
		return verdictPassed
	}
	t.upSince = time.Time{}
	switch {
	case exit == nil && wasStoppedOnRequest(ch):
		return verdictPassed
	case isBetweenRuns(ch):
		t.doubted = true
		return verdictOpen
	case exit == nil:
		return verdictPassed
	case ch.RetryAt != nil && ch.RetryAt.Sub(exit.At) <= maxComeback:
		return verdictOpen
	}
	return verdictFailed
}

// wasStoppedOnRequest reports whether a child has run with its current spec until something like a drain stopped it.
// Its next start may take long, and is not the deploy's.
func wasStoppedOnRequest(ch supervisor.ChildInfo) bool {
	return ch.LastExit != nil && ch.LastExit.Reason == supervisor.ExitShutdown && !ch.LastExit.BeforeChange
}

func isBetweenRuns(ch supervisor.ChildInfo) bool {
	return ch.Status == supervisor.StatusStarting || ch.Status == supervisor.StatusRestarting || ch.Status == supervisor.StatusStopping
}
