//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// probeState holds the probes of a command.
//
// schedule times the readiness probe while the command starts, and the liveness probe afterwards. recheck
// exists only after the start. stopProbes sets both to nil, so late results have no effect. The two never
// run a program at the same time.
type probeState struct {
	schedule      *probeSchedule // nil if there is no such probe
	recheck       *recheck       // nil unless ready.recheck is active
	timer         *time.Timer    // fires when one of them needs attention
	livenessSpawn wire.Spawn     // the liveness probe, if that is a command

	// Runner.mu guards these.
	pid     int           // the probe that the guardian is running, or 0
	results []probeResult // of probes that have ended, until the event loop records them

	// Any goroutine may use these.
	unready     atomic.Bool // the verdict of recheck
	proxyHeader proxyHeaderUse
}

func (p *probeState) anyActive() bool { return p.schedule != nil || p.recheck != nil }

// active returns the active schedules, the one that is due first at the front.
func (p *probeState) active() (all []*probeSchedule) {
	if p.schedule != nil {
		all = append(all, p.schedule)
	}
	if p.recheck != nil {
		all = append(all, p.recheck.probeSchedule)
	}
	slices.SortStableFunc(all, func(a, b *probeSchedule) int { return cmp.Compare(a.due, b.due) })
	return all
}

// takeResults removes and returns the results that have arrived. It requires Runner.mu.
func (p *probeState) takeResults() []probeResult {
	results := p.results
	p.results = nil
	return results
}

// proxyHeaderUse is what the probes of a command have learned about the PROXY protocol. omit is set if the
// next probe tries without the header first, and known once a form has succeeded.
type proxyHeaderUse struct{ omit, known atomic.Bool }

// A probe is a running liveness or readiness check.
type probe struct {
	seq             uint64             // sequence number in the schedule
	number          uint64             // the ID in messages to the guardian, if the guardian runs the probe
	cancel          context.CancelFunc // cancels a probe that the guardian does not run
	output          *output
	pid             int // guarded by Runner.mu
	task            *task
	schedule        *probeSchedule
	checksReadiness bool // otherwise it checks liveness
	exiting         bool // the guardian reported its exit
}

// spawnRequest returns the spawn request of a command probe.
func (p *probe) spawnRequest() *wire.Spawn {
	if p.checksReadiness {
		return &p.task.readiness.probeSpawn
	}
	return &p.task.probes.livenessSpawn
}

// probeResult is the result of a probe.
type probeResult struct {
	*probe
	why      string
	timedOut bool
	status   int // of an HTTP response that has failed the probe
}

// resultOf returns the result of a network probe that has ended with err.
func (p *probe) resultOf(err error) probeResult {
	if err == nil {
		return probeResult{probe: p}
	}
	netErr, ok := errors.AsType[net.Error](err)
	response, _ := errors.AsType[statusError](err)
	return probeResult{probe: p, why: p.task.mask().Apply(err.Error()), timedOut: ok && netErr.Timeout(), status: response.code}
}

// record passes the result to the probe's schedule.
func (p probeResult) record() {
	if p.timedOut {
		p.schedule.expire(p.seq)
	}
	p.schedule.result(p.seq, p.why)
	if p.status == http.StatusInternalServerError {
		p.schedule.errorsSince = cmp.Or(p.schedule.errorsSince, boottime.Now())
	} else {
		p.schedule.errorsSince = 0
	}
}
