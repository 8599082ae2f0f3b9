//go:build linux

package guardian

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

func TestOnlyTheWaitForThePortOutlastsInitTimeout(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if ranInParallel(t) {
		return
	}
	r, within, port := newRig(t), startAllowance(), machine.Base(1)+1
	start := func(ready *sup.Ready, listen time.Duration) agent.Spawn {
		return r.perl(Program{Ready: ready}, "sleep", func(s *agent.Spawn) {
			s.InitTimeout, s.ReportInterval = int64(within), int64(within/4)
			s.Route = &lease.Route{Host: "shop.test", Port: port, ListenTimeout: int64(listen)}
		})
	}
	patient := []agent.Spawn{start(nil, time.Hour), start(&sup.Ready{After: 1e6}, time.Hour)}
	silent, deaf := start(&sup.Ready{Notify: true}, time.Hour), start(nil, within*5/4)
	for s, limit := range map[*agent.Spawn]time.Duration{&silent: within, &deaf: within * 5 / 4} {
		if e := r.waitEnd(*s); !e.InitFailed || !strings.Contains(e.Detail, "within "+limit.String()) {
			t.Errorf("a start with a limit of %s ended with %+v", limit, e)
		}
	}
	for _, s := range patient {
		await.True(t, "a report after init_timeout", func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			return slices.ContainsFunc(r.events, func(event agent.Event) bool {
				e, _ := event.(agent.Rechecked)
				p := e.Start
				return e.Key == s.Key && p.Elapsed.Std() > within && p.Left.Std() > time.Hour/2 && p.Port == port && p.LastProbe != ""
			})
		})
	}
}

// pinInPerl returns a statement that confines a Perl program to one processor, which is the same for all programs.
func pinInPerl(t *testing.T) string {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}
	cpu := 0
	for !allowed.IsSet(cpu) {
		cpu++
	}
	return fmt.Sprintf(`$mask = "\0" x 128; vec($mask, %d, 1) = 1; syscall(%d, 0, 128, $mask) == 0 or die $!;`, cpu, unix.SYS_SCHED_SETAFFINITY)
}

// Three of the commands share one processor, so each waits for two thirds of the time or more.
func TestStartIsNotKilledForWaitingForAProcessor(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if ranInParallel(t) {
		return
	}
	r, limit, pin := newRig(t), startAllowance(), pinInPerl(t)
	start := func(script string, longest time.Duration) agent.Spawn {
		return r.perl(Program{Ready: &sup.Ready{Notify: true}}, script, func(s *agent.Spawn) {
			s.InitTimeout, s.MaxInitTimeout, s.ReportInterval = int64(limit), int64(longest), int64(limit/4)
		})
	}
	restart := start(fmt.Sprintf(`%s 1 while time - $^T < %f; notify("READY=1"); sleep`, pin, limit.Seconds()+3), time.Hour)
	firstStart := start(pin+"1 while 1", 0)
	endless := start(pin+"1 while 1", limit+time.Second)
	sleeper := start("sleep", time.Hour)

	r.waitStarted(restart)
	for name, c := range map[string]struct {
		spawn agent.Spawn
		want  string
	}{
		"a first start":              {firstStart, fmt.Sprintf("within %s (init_timeout), after it had waited", limit)},
		"a restart that never ends":  {endless, fmt.Sprintf("within %s (init_timeout), after it had waited", limit+time.Second)},
		"a restart that only sleeps": {sleeper, fmt.Sprintf("within %s (init_timeout): it did not send", limit)},
	} {
		if e := r.waitEnd(c.spawn); !e.InitFailed || !strings.Contains(e.Detail, c.want) {
			t.Errorf("%s ended with %+v, want a failed start with %q", name, e, c.want)
		}
	}
	showsLongestWait := slices.ContainsFunc(r.seen(), func(event agent.Event) bool {
		e, _ := event.(agent.Rechecked)
		return e.Key == restart.Key && e.Start.Left.Std() > time.Hour/2
	})
	if !showsLongestWait {
		t.Errorf("no report of the restart shows the most time that can be left: %+v", r.seen())
	}
}

func TestWaitsAreStillMeasuredAfterARestartInPlace(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if _, err := exec.LookPath("perl"); err != nil {
		t.Skip("perl is not installed")
	}
	if ranInParallel(t) {
		return
	}
	r, limit := startRestarting(t), startAllowance()
	computeFor := func(d time.Duration) Program {
		script := fmt.Sprintf(`%s select undef, undef, undef, 0.02 until -e "gap"; 1 while time - $^T < %f`, pinInPerl(t), d.Seconds())
		return Program{Command: "perl", Args: []string{"-e", script}, Ready: &sup.Ready{Notify: true}}
	}
	for _, rival := range []string{"a", "b", "c"} {
		r.spawn(rival, computeFor(time.Hour))
	}
	program := computeFor(limit + 3*time.Second)
	program.Dir = r.dir
	program.Args[1] = `open F, ">begun"; print F "\n"; close F; ` + program.Args[1]
	s := spawnOf(sup.Session{Gen: 1, Seq: 1}, "restart", r.index+1, program)
	s.InitTimeout, s.MaxInitTimeout = int64(limit), int64(time.Hour)
	r.order(restartOrder{Spawn: must(wire.Encoder.Marshal(s.Spawn))})
	r.read("begun")

	r.restart(false, func(int) { r.touch("gap") })
	if end := r.await("Ended", "restart"); !strings.Contains(end, "exit status 0") {
		t.Errorf("a start that shared its processor with three others ended with %s, want it to finish its work", end)
	}
}

func TestWaitsLengthenOnlyTheLimitThatKills(t *testing.T) {
	const s = int64(time.Second)
	for name, c := range map[string]struct {
		route                  *lease.Route
		waited, extended, want int64
	}{
		"it has waited":                   {waited: 20 * s, want: 50 * s},
		"it has waited beyond the limit":  {waited: 900 * s, want: 600 * s},
		"it has asked for more time":      {waited: 20 * s, extended: 70 * s, want: 70 * s},
		"it would stay up as unready now": {route: &lease.Route{Port: 80, Proven: true}, waited: 20 * s, want: 30 * s},
	} {
		task := newTask(agent.Spawn{Spawn: lease.Spawn{InitTimeout: 30 * s, MaxInitTimeout: 600 * s, Route: c.route}})
		task.readiness = &readiness{spec: sup.Ready{TCP: ":80"}}
		task.start.deadline, task.notify.initBy = 30*s, c.extended
		if got := task.startDeadline(c.waited); got != c.want {
			t.Errorf("%s: startDeadline() = %s, want %s", name, time.Duration(got), time.Duration(c.want))
		}
	}
}

func TestStartWaitsWhileItsSamplingIsHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starting := newTask(agent.Spawn{})
		r := &Runner{startWaits: startWaits{samples: map[*task]proc.Activity{starting: {At: time.Now()}}}}
		time.Sleep(waitSampleInterval)
		if got := r.waitedSoFar(starting); got != 0 {
			t.Errorf("with a recent sample, the start has waited %s, want 0s", time.Duration(got))
		}
		time.Sleep(time.Minute - waitSampleInterval)
		if got := r.waitedSoFar(starting); got != int64(time.Minute) {
			t.Errorf("a minute after the last sample, the start has waited %s, want 1m0s", time.Duration(got))
		}
	})
}

func TestDefaultRecheckTellsBusyFromHung(t *testing.T) {
	for _, c := range []struct {
		ready     sup.Ready
		takes     time.Duration
		failure   string
		unreadyAt time.Duration // 0 for never
	}{
		{sup.Ready{HTTP: "/", Timeout: 1e9}, 29 * time.Second, "", 0},
		{sup.Ready{HTTP: "/", Timeout: 1e9}, time.Hour, "", 35 * time.Second},
		{sup.Ready{HTTP: "/", Timeout: 1e9}, 0, "503", 15 * time.Second},
		{sup.Ready{HTTP: "/", Timeout: 1e9, Recheck: 5e9, Failures: 3}, time.Hour, "", 15 * time.Second},
	} {
		task := newTask(agent.Spawn{Spawn: lease.Spawn{Route: &lease.Route{}}})
		task.program.Ready = &c.ready
		v := task.newRecheck(0)
		var began, unreadyAt time.Duration
		for now := time.Second; now < 5*time.Minute && unreadyAt == 0; now += time.Second {
			if act, _ := v.next(int64(now)); act == probeStart {
				began = now
			}
			if now == began+c.takes {
				v.result(v.seq, c.failure)
			}
			if _, changed := v.change(int64(now)); changed {
				unreadyAt = now
			}
		}
		if unreadyAt != c.unreadyAt {
			t.Errorf("%+v: unready after %s", c, unreadyAt)
		}
	}
}

func TestProbeReadsTheResponseButDoesNotWaitForAnEndlessOne(t *testing.T) {
	for lasts, wantRead := range map[time.Duration]bool{100 * time.Millisecond: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			written := make(chan error)
			go func() {
				http.ReadRequest(bufio.NewReader(server))
				server.Write([]byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n"))
				time.Sleep(lasts)
				_, err := server.Write([]byte("ok"))
				written <- err
			}()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			dial := func(context.Context, string, string) (net.Conn, error) { return client, nil }
			if _, err := probeHTTP(ctx, dial, "http://localhost/"); err != nil || ctx.Err() != nil {
				t.Errorf("a body after %s: the probe returns %v, and its context has %v", lasts, err, ctx.Err())
			}
			if err := <-written; (err == nil) != wantRead {
				t.Errorf("a body after %s: the server gets %v", lasts, err)
			}
		})
	}
}

func TestWaitForWebSocketsIsAddedToTheStopTimeout(t *testing.T) {
	const s = time.Second
	for name, x := range map[string]struct {
		timeout, signalAt time.Duration
		sockets           int
		closedByAppAt     time.Duration
		leaving           bool
		closedAt, killAt  time.Duration
	}{
		"none is open":        {timeout: 5 * s, signalAt: s, closedAt: 4 * s, killAt: 5 * s},
		"the node closes it":  {timeout: 5 * s, signalAt: s, sockets: 1, closedAt: 4 * s, killAt: 9 * s},
		"the app closes it":   {timeout: 5 * s, signalAt: s, sockets: 1, closedByAppAt: 2 * s, closedAt: 4 * s, killAt: 7 * s},
		"a long timeout":      {timeout: 60 * s, signalAt: s, sockets: 1, closedAt: 11 * s, killAt: 71 * s},
		"after slow requests": {timeout: 60 * s, signalAt: 56 * s, sockets: 1, closedAt: 59 * s, killAt: 64 * s},
		"the node is leaving": {timeout: 5 * s, signalAt: s, sockets: 1, leaving: true, closedAt: 4 * s, killAt: 5 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, c, signalled := &Runner{nodeLeaving: x.leaving}, newTask(agent.Spawn{}), time.Now()
			c.webSockets.count = x.sockets
			r.scheduleStop(c, 0, int64(x.timeout))
			c.beginWebSocketGrace(int64(x.signalAt), c.stop.deadline)
			if x.closedByAppAt > 0 {
				c.webSockets.count = 0
				r.killDeadline(c, int64(x.closedByAppAt))
			}
			<-c.webSockets.open.Done()
			closedAt := x.signalAt + time.Since(signalled)
			c.webSockets.count = 0
			if killAt := time.Duration(r.killDeadline(c, int64(closedAt))); closedAt != x.closedAt || killAt != x.killAt {
				t.Errorf("%s: they are closed after %s, and the command is killed after %s", name, closedAt, killAt)
			}
		})
	}
}

func TestProbeTimeoutIsRecognizedByItsType(t *testing.T) {
	for err, want := range map[error]int{os.ErrDeadlineExceeded: sup.DefaultProbeFailures, errors.New(noAnswer(routeRecheckTimeout.Std())): 1} {
		task := newTask(agent.Spawn{Spawn: lease.Spawn{Route: &lease.Route{}}})
		v := task.newRecheck(0)
		v.next(int64(routeRecheck))
		p := &probe{seq: v.seq, task: task, schedule: v.probeSchedule}
		p.resultOf(err).record()
		if v.failed != want || v.underway {
			t.Errorf("%v counts as %d failures, want %d; still under way: %t", err, v.failed, want, v.underway)
		}
	}
}
