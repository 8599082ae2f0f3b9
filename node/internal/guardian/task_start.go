//go:build linux

package guardian

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// startState times a start, from its preparation until the command is ready.
//
// timer is nil and deadline is 0 if there is no init_timeout. timedOut alone does not fail the start of a
// running command, because its route, its waits or the command itself may have extended the limit (startDeadline).
type startState struct {
	request     wire.Spawn    // the order for the guardian; see dropRequest
	deadline    agent.Instant // when init_timeout expires
	timer       *time.Timer   // fires then, and again at each extension
	lastReport  time.Duration // the run time at the last report of a slow start
	reportTimer *time.Timer   // fires when the next report is due

	// See watchFirstConnection.
	nextListenCheck agent.Instant
	listenTimer     *time.Timer
	listenedAfter   atomic.Int64 // the time until the first connection, in ns, or 0

	// waited is how long its processes have waited for a processor or a disk, in ns. See watchStarts.
	waited atomic.Int64

	// Runner.mu guards these.
	timedOut     bool // deadline has passed
	conditionMet bool // READY=1 has arrived, or ready.after has elapsed
}

// dropRequest frees a request that has been sent, with its secrets. It keeps what explains a failed start.
func (s *startState) dropRequest() {
	s.request = wire.Spawn{Path: s.request.Path, Dir: s.request.Dir}
}

// advanceReport moves lastReport to the last multiple of interval within runTime. It reports whether
// that is a new one, for which a report is due.
func (s *startState) advanceReport(runTime, interval time.Duration) (due bool) {
	latest := runTime.Truncate(interval)
	if latest <= s.lastReport {
		return false
	}
	s.lastReport = latest
	return true
}

// readiness is the condition that completes a command's start. A start passes through up to three waits,
// in this order: for Podman (launching), for the command's own condition, and for each of its listenPorts
// (awaitsListen). Once passed is set, it stays set; later failures are a matter for recheck.
type readiness struct {
	spec         sup.Ready           // the condition of the current wait
	probeSpawn   wire.Spawn          // its probe, if that is a command
	timer        *time.Timer         // for ready.after
	launching    bool                // Podman has not started the container yet
	awaitsListen bool                // its own condition has held, and spec is now a portProbe
	passed       bool                // the command is ready
	prior        []sockdiag.Listener // see priorListeners
	conflict     error               // describes a prior listener; guarded by the lock of task.ports
}

func newReadiness(spec sup.Ready, request *wire.Spawn, c Config) (check *readiness, err error) {
	check = &readiness{spec: spec, prior: priorListeners(spec)}
	check.probeSpawn, err = probeSpawnOf(*request, "ready", spec.Command, c.Allow)
	return check, err
}

func (check *readiness) newSchedule() *probeSchedule {
	return newProbeSchedule(sup.Liveness{Command: check.spec.Command, TCP: check.spec.TCP,
		HTTP: check.spec.HTTP, Headers: check.spec.Headers,
		Interval: check.spec.Interval, Timeout: check.spec.Timeout, Failures: math.MaxInt}, boottime.Now())
}

// newReadySchedule returns the schedule of the readiness probe. If the start may wait for a processor (S14b), so may a
// probe that runs a command. It is too short-lived to be sampled, so its timeout grows instead.
func (t *task) newReadySchedule() *probeSchedule {
	schedule := t.readiness.newSchedule()
	if t.spawn.MaxInitTimeout > 0 && schedule.spec.Command != nil {
		schedule.longestTimeout = sup.Duration(t.spawn.InitTimeout)
	}
	return schedule
}

func (check *readiness) close() {
	if check != nil && check.timer != nil {
		check.timer.Stop()
	}
}
