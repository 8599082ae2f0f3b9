//go:build linux

package guardian

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// probeSchedule is the state machine that times a command's probes and counts consecutive failures.
// One probe runs at a time.
type probeSchedule struct {
	spec      sup.Liveness
	seq       uint64        // the number of the last probe
	underway  bool          // a probe is running
	abandoned bool          // its result is ignored, because it timed out or was interrupted
	repeat    bool          // it was interrupted by a freeze or a pause, and runs again
	timeoutAt agent.Instant // of the running probe
	due       agent.Instant // start of the next probe
	failed    int           // consecutive failures
	why       string        // of the last failure
	probe     *probe        // the last one
	answered  bool          // a probe has succeeded

	errorsSince agent.Instant // since when every probe has got status 500, or 0

	oneTimeout bool // a single timeout reaches the failure threshold
	// longestTimeout, if set, makes each timeout lengthen the next one, up to this.
	longestTimeout sup.Duration
}

// timeoutGrowth lets a probe that gets a fiftieth of a processor pass within the default init_timeout.
const timeoutGrowth = 4

func newProbeSchedule(spec sup.Liveness, now agent.Instant) *probeSchedule {
	return &probeSchedule{spec: spec, due: now + int64(spec.InitialDelay)}
}

type probeAction uint8

const (
	probeWait   probeAction = iota
	probeStart              // begin probe seq
	probeCancel             // cancel probe seq, which timed out
)

// next returns the action to take now and the time of the next call.
func (schedule *probeSchedule) next(now agent.Instant) (act probeAction, again agent.Instant) {
	switch {
	case schedule.underway && !schedule.abandoned && now >= schedule.timeoutAt:
		schedule.expire(schedule.seq)
		return probeCancel, schedule.due
	case schedule.underway && !schedule.abandoned:
		return probeWait, schedule.timeoutAt
	case now < schedule.due:
		return probeWait, schedule.due
	}
	schedule.due = now + int64(schedule.spec.Interval)
	if schedule.underway { // the canceled probe has not exited
		schedule.fail(noAnswer(schedule.spec.Timeout.Std()) + ", and the previous probe is still running")
		return probeWait, schedule.due
	}
	schedule.seq++
	schedule.underway, schedule.abandoned, schedule.timeoutAt = true, false, now+int64(schedule.spec.Timeout)
	return probeStart, schedule.timeoutAt
}

// postpone delays a probe without counting a failure.
func (schedule *probeSchedule) postpone(until agent.Instant) {
	schedule.underway, schedule.due = false, until
}

// interrupt discards the result of the running probe, and repeats it as soon as it has exited.
func (schedule *probeSchedule) interrupt(now agent.Instant) {
	if schedule.underway && !schedule.abandoned {
		schedule.abandoned, schedule.repeat, schedule.due = true, true, now+int64(schedule.spec.Timeout)
	}
}

// result records the outcome of probe n. An empty why means success.
func (schedule *probeSchedule) result(n uint64, why string) {
	if n != schedule.seq || !schedule.underway {
		return
	}
	schedule.underway = false
	switch {
	case schedule.repeat:
		startedAt := schedule.timeoutAt - int64(schedule.spec.Timeout)
		schedule.repeat = false
		schedule.due = min(schedule.due, startedAt) // a time in the past, so the probe runs again at once
	case schedule.abandoned: // already counted as failed
	case why == "":
		schedule.failed, schedule.why, schedule.answered = 0, "", true
	default:
		schedule.fail(why)
	}
}

func noAnswer(timeout time.Duration) string { return "no answer within " + timeout.String() }

func (schedule *probeSchedule) fail(why string) {
	schedule.failed, schedule.why = schedule.failed+1, why
}

// expire counts the timeout of probe n once, whether the schedule or the probe notices it first.
func (schedule *probeSchedule) expire(n uint64) {
	if n != schedule.seq || !schedule.underway || schedule.abandoned {
		return
	}
	schedule.abandoned = true
	schedule.fail(noAnswer(schedule.spec.Timeout.Std()))
	if timeout := &schedule.spec.Timeout; *timeout < schedule.longestTimeout {
		*timeout = min(timeoutGrowth**timeout, schedule.longestTimeout)
	}
	if schedule.oneTimeout {
		schedule.failed = max(schedule.failed, schedule.spec.Failures)
	}
}

// verdict returns the exit detail once the failure threshold is reached, and "" before.
func (schedule *probeSchedule) verdict() string {
	if schedule.failed < schedule.spec.Failures {
		return ""
	}
	return schedule.cause() + ": " + schedule.why
}

// cause is the verdict without the probe's output.
func (schedule *probeSchedule) cause() string {
	if schedule.failed == 1 {
		return "liveness probe failed"
	}
	return fmt.Sprintf("liveness probe failed %d times in a row", schedule.failed)
}
