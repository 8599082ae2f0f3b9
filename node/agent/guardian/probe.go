//go:build linux

package guardian

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// probeLater is the retry delay when wire.MaxProbes are running.
const probeLater = 50 * time.Millisecond

// A probe is a running liveness or readiness check.
type probe struct {
	n         uint64             // sequence number in the schedule
	number    uint64             // ID in guardian messages, if it runs the probe
	cancel    context.CancelFunc // cancels a probe that the guardian does not run
	output    *output
	pid       int // guarded by Runner.mu
	task      *task
	schedule  *probeSchedule
	readiness bool // otherwise it checks liveness
	exiting   bool // the guardian reported its exit
}

// probed is the result of a probe.
type probed struct {
	*probe
	why      string
	timedOut bool
}

// record passes the result to the probe's schedule.
func (p probed) record() {
	if p.timedOut {
		p.schedule.expire(p.n)
	}
	p.schedule.result(p.n, p.why)
}

// startProbes schedules the liveness probes and rechecks of a command that is ready.
func (r *Runner) startProbes(c *task) {
	if l := c.program.Liveness; l != nil {
		c.schedule = newProbeSchedule(*l, boottime.Now())
	}
	c.recheck = c.newRecheck(boottime.Now())
	if c.schedule != nil || c.recheck != nil {
		r.advanceProbes(c)
	}
}

// schedules returns the active probe schedules, the one that is due first at the front.
func (c *task) schedules() (all []*probeSchedule) {
	if c.schedule != nil {
		all = append(all, c.schedule)
	}
	if c.recheck != nil {
		all = append(all, c.recheck.probeSchedule)
	}
	slices.SortStableFunc(all, func(a, b *probeSchedule) int { return cmp.Compare(a.due, b.due) })
	return all
}

// advanceProbes collects probe results and starts or cancels probes that are due.
func (r *Runner) advanceProbes(c *task) {
	leased := r.leases(c)
	if !leased && !c.spawn.Keep {
		r.stopProbes(c)
		return
	}
	r.mu.Lock()
	results := c.probed
	c.probed = nil
	r.mu.Unlock()
	for _, p := range results {
		p.record()
	}
	if c.starting() && c.schedule.answered {
		r.passReadiness(c)
		return
	}
	if r.loop.freezing || r.loop.pause.covers(c) {
		return
	}
	schedules, next := c.schedules(), agent.Instant(math.MaxInt64)
	runsProgram := func(v *probeSchedule) bool { return v.underway && v.spec.Command != nil }
	for _, v := range schedules {
		if v.spec.Command != nil && !v.underway && slices.ContainsFunc(schedules, runsProgram) {
			continue // the guardian runs one probe per command; the other's result brings us back
		}
		for {
			act, again := v.turn(boottime.Now())
			if v == c.schedule && !leased { // it could not be restarted, and the cause may be a fenced dependency (K5)
				v.failed = 0
			}
			if why := v.verdict(); v == c.schedule && why != "" {
				c.hung, c.forced, c.hungCause = why, why, v.cause()
				r.stopProbes(c)
				r.signal(c, unix.SIGKILL, false)
				return
			}
			if act == probeStart {
				r.beginProbe(c, v)
			} else if act == probeCancel {
				r.endProbe(v.probe)
			} else {
				next = min(next, again)
				break
			}
		}
	}
	if why, changed := c.recheck.change(boottime.Now()); changed {
		r.sink(agent.Rechecked{Key: c.spawn.Key, Inc: c.spawn.Inc, Unready: why})
	}
	c.unready.Store(c.recheck != nil && c.recheck.unready)
	r.wakeAt(c, &c.probeTimer, next)
}

// stopProbes cancels a command's current and future probes.
func (r *Runner) stopProbes(c *task) {
	if c.probeTimer != nil {
		c.probeTimer.Stop()
	}
	for _, v := range c.schedules() {
		if v.underway && v.probe != nil {
			r.endProbe(v.probe)
		}
	}
	c.schedule, c.recheck = nil, nil
}

func (r *Runner) beginProbe(c *task, v *probeSchedule) {
	if r.probes.Load() >= wire.MaxProbes || r.guardian == nil {
		if r.guardian != nil && time.Since(r.loop.postponed) > time.Minute {
			r.loop.postponed = time.Now()
			r.config.Logger.Warn("too many probes are running; postponing others", "limit", wire.MaxProbes)
		}
		v.postpone(boottime.Now() + int64(probeLater))
		return
	}
	p := &probe{n: v.n, task: c, schedule: v, readiness: c.starting() || v != c.schedule}
	v.probe = p
	if l := v.spec; l.Command != nil && c.isContainer() {
		r.runContainerProbe(p)
	} else if l.Command != nil {
		r.runProbe(p)
	} else {
		ctx, cancel := context.WithTimeout(r.probing(c), time.Duration(l.Timeout))
		p.cancel = cancel
		check := r.networkProbe(c, l)
		r.probes.Add(1)
		r.work.Go(func() {
			defer r.probes.Add(-1)
			defer cancel()
			r.queueResult(p.resultOf(check(ctx)))
		})
	}
}

// ended reports the result of a probe that ran a command.
func (r *Runner) ended(p *probe, why string) { r.queueResult(probed{probe: p, why: why}) }

// queueResult passes a probe's result to the event loop.
func (r *Runner) queueResult(p probed) {
	r.touch(p.task.id(), func(c *task) { c.probed = append(c.probed, p) })
}

// endProbe cancels a probe that timed out or is no longer needed.
func (r *Runner) endProbe(p *probe) {
	switch {
	case p.cancel != nil:
		p.cancel()
	case r.loop.probes[p.number] == p && !p.exiting && r.guardian != nil && !r.loop.leaving:
		r.send(wire.Order{Signal: &wire.Signal{ID: p.number, Signal: int(unix.SIGKILL)}}, -1)
	}
}

// runProbe asks the guardian to run a command probe.
func (r *Runner) runProbe(p *probe) {
	var err error
	if p.output, err = newOutput(noLog{io.Discard}, p.task.spawn.Mask()); err != nil {
		r.ended(p, err.Error())
		return
	}
	r.loop.last++
	p.number = r.loop.last
	ask := *p.order()
	ask.ID, ask.Of = p.number, p.task.number
	if err := r.guardian.spawn(&ask, p.output, p.task.cgroup); err != nil {
		p.output.discard()
		r.ended(p, err.Error())
		return
	}
	r.loop.probes[p.number] = p
	r.probes.Add(1)
	p.output.closeWriteEnd()
	r.pump(p.output)
}

// onProbeStarted handles the guardian's reply to a probe's spawn request.
func (r *Runner) onProbeStarted(p *probe, s wire.Started) {
	if s.PID != 0 {
		r.mu.Lock()
		p.pid, p.task.probePID = s.PID, s.PID
		r.mu.Unlock()
		return
	}
	if s.Refused {
		r.finishProbe(p, "the command is stopping")
		r.stopProbes(p.task)
		return
	}
	r.finishProbe(p, startFailure(s, *p.order()))
}

// onProbeExit handles a probe's exit. The result is ignored if its command has exited too.
func (r *Runner) onProbeExit(p *probe, e wire.Exit) {
	why, status := "", syscall.WaitStatus(e.Status)
	if !status.Exited() || status.ExitStatus() != 0 {
		why = describe(status)
	}
	r.finishProbe(p, why)
	if e.With {
		r.stopProbes(p.task)
	}
}

func (r *Runner) finishProbe(p *probe, why string) {
	p.exiting = true
	delete(r.loop.probes, p.number)
	r.probes.Add(-1)
	r.mu.Lock()
	if p.pid != 0 && p.task.probePID == p.pid {
		p.task.probePID = 0
	}
	r.mu.Unlock()
	r.background(func() {
		if text := p.output.waitTail().String(); why != "" && text != "" {
			why += ": " + text
		}
		r.ended(p, why)
	})
}

// loseProbes discards the probes of a dead guardian.
func (r *Runner) loseProbes() {
	for number, p := range r.loop.probes {
		delete(r.loop.probes, number)
		r.probes.Add(-1)
		p.output.finish()
	}
}

// dialing is how a probe connects.
type dialing = func(ctx context.Context, network, addr string) (net.Conn, error)

func probeTCP(ctx context.Context, dial dialing, addr string) error {
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}

// probeHTTP sends one GET request. It neither follows redirects nor verifies certificates. Later
// headers replace earlier ones.
func probeHTTP(ctx context.Context, dial dialing, url string, headers ...map[string]string) (status int, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("User-Agent", "supnode-liveness")
	for _, set := range headers {
		for name, value := range set {
			request.Header.Set(name, value)
		}
	}
	if host := request.Header.Get("Host"); host != "" {
		request.Host, url = host, url+" for "+host
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return 0, fmt.Errorf("GET %s: %w", url, err)
	}
	discardBody(ctx, cancel, answer.Body)
	if answer.StatusCode < 200 || answer.StatusCode > 399 {
		return answer.StatusCode, fmt.Errorf("GET %s: %s", url, answer.Status)
	}
	return answer.StatusCode, nil
}

// discardBody reads a response, because a server logs an error if its client leaves early. Only the
// status decides, so a body that is slow or endless must not use up the probe's time.
func discardBody(ctx context.Context, cancel context.CancelFunc, body io.ReadCloser) {
	const maxSize = 16 << 20
	wait := time.Second
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	defer time.AfterFunc(wait, cancel).Stop()
	_, _ = io.CopyN(io.Discard, body, maxSize)
	body.Close()
}

// resultOf returns the result of a network probe that has ended with err.
func (p *probe) resultOf(err error) probed {
	if err == nil {
		return probed{probe: p}
	}
	late, ok := errors.AsType[net.Error](err)
	return probed{probe: p, why: p.task.spawn.Mask().Apply(err.Error()), timedOut: ok && late.Timeout()}
}

// probing returns the context of a task's probes, which ends when the task is fenced.
func (r *Runner) probing(c *task) context.Context {
	if c.spawn.Keep {
		return context.Background()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leased
}
