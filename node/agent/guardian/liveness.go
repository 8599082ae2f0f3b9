//go:build linux

package guardian

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// probeSchedule is the state machine that times a command's probes and counts consecutive failures.
// One probe runs at a time.
type probeSchedule struct {
	spec     sup.Liveness
	n        uint64 // the number of the last probe
	underway bool   // a probe is running
	late     bool   // the probe timed out and was counted as failed
	repeat   bool   // the probe was canceled by Freeze
	until    agent.Instant
	due      agent.Instant // start of the next probe
	failed   int
	why      string // of the last failure
	probe    *probe // the last one
	answered bool   // a probe has succeeded

	oneTimeout bool // a single timeout reaches the failure threshold
}

func newProbeSchedule(spec sup.Liveness, now agent.Instant) *probeSchedule {
	return &probeSchedule{spec: spec, due: now + int64(spec.InitialDelay)}
}

type probeAction uint8

const (
	probeWait   probeAction = iota
	probeStart              // begin probe n
	probeCancel             // cancel probe n, which timed out
)

// turn returns the action to take now and the time of the next call.
func (v *probeSchedule) turn(now agent.Instant) (act probeAction, again agent.Instant) {
	switch {
	case v.underway && !v.late && now >= v.until:
		v.expire(v.n)
		return probeCancel, v.due
	case v.underway && !v.late:
		return probeWait, v.until
	case now < v.due:
		return probeWait, v.due
	}
	v.due = now + int64(v.spec.Interval)
	if v.underway { // the canceled probe has not exited
		v.fail(noAnswer(v.spec.Timeout.Std()) + ", and the previous probe is still running")
		return probeWait, v.due
	}
	v.n++
	v.underway, v.late, v.until = true, false, now+int64(v.spec.Timeout)
	return probeStart, v.until
}

// postpone delays a probe without counting a failure.
func (v *probeSchedule) postpone(until agent.Instant) { v.underway, v.due = false, until }

// interrupt discards the result of the running probe, and repeats it as soon as it has exited.
func (v *probeSchedule) interrupt(now agent.Instant) {
	if v.underway && !v.late {
		v.late, v.repeat, v.due = true, true, now+int64(v.spec.Timeout)
	}
}

// result records the outcome of probe n. An empty why means success.
func (v *probeSchedule) result(n uint64, why string) {
	if n != v.n || !v.underway {
		return
	}
	v.underway = false
	switch {
	case v.repeat:
		v.repeat, v.due = false, min(v.due, v.until-int64(v.spec.Timeout))
	case v.late: // already counted as failed
	case why == "":
		v.failed, v.why, v.answered = 0, "", true
	default:
		v.fail(why)
	}
}

func noAnswer(timeout time.Duration) string { return "no answer within " + timeout.String() }

func (v *probeSchedule) fail(why string) { v.failed, v.why = v.failed+1, why }

// expire counts the timeout of probe n once, whether the schedule or the probe notices it first.
func (v *probeSchedule) expire(n uint64) {
	if n != v.n || !v.underway || v.late {
		return
	}
	v.late = true
	v.fail(noAnswer(v.spec.Timeout.Std()))
	if v.oneTimeout {
		v.failed = max(v.failed, v.spec.Failures)
	}
}

// verdict returns the exit detail once the failure threshold is reached, and "" before.
func (v *probeSchedule) verdict() string {
	if v.failed < v.spec.Failures {
		return ""
	}
	return v.cause() + ": " + v.why
}

// cause is the verdict without the probe's output.
func (v *probeSchedule) cause() string {
	if v.failed == 1 {
		return "liveness probe failed"
	}
	return fmt.Sprintf("liveness probe failed %d times in a row", v.failed)
}
