package rollout

import (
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

// A trial follows one child. A child that has exited passes if it then runs for the length of the window, as a
// worker does that exits by design, or until a sibling has migrated the database. It fails if that run ends early too.
type trial struct {
	lastExit time.Time
	// excused is set until the end of the run that was in progress at the first look. That run may have begun
	// before the rollout brought what the child needs.
	excused bool
	doubted bool      // it has exited, or was not running
	upSince time.Time // by this machine's clock; zero unless it is running
}

func newTrial(ch supervisor.ChildInfo) *trial {
	t := &trial{excused: ch.Incarnation != 0}
	if exit := failedExit(ch); exit != nil {
		t.lastExit, t.doubted = exit.At, true
	}
	return t
}

// observe returns the verdict after a look at the child.
func (t *trial) observe(ch supervisor.ChildInfo, now time.Time, length time.Duration) verdict {
	exit := failedExit(ch)
	if exit != nil && !exit.At.Equal(t.lastExit) {
		stayedUp := !t.upSince.IsZero() && now.Sub(t.upSince) >= length
		if !t.excused && !stayedUp {
			return verdictFailed
		}
		*t = trial{lastExit: exit.At, doubted: true}
	}
	if ch.Status == supervisor.StatusRunning {
		if t.upSince.IsZero() {
			t.upSince = now
		}
		if t.doubted && now.Sub(t.upSince) < length {
			return verdictOpen
		}
		return verdictPassed
	}
	t.upSince = time.Time{}
	switch {
	case wasStoppedOnRequest(ch):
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
