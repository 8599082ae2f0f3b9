//go:build linux

package guardian

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// fastProbe returns a frequent liveness probe. how is a command line, host:port or a URL.
func fastProbe(how ...string) *sup.Liveness {
	l := &sup.Liveness{Interval: 100e6, Timeout: 5e9, Failures: 2}
	switch {
	case strings.HasPrefix(how[0], "http"):
		l.HTTP = how[0]
	case strings.HasPrefix(how[0], "/"):
		l.Command = how
	default:
		l.TCP = how[0]
	}
	return l
}

func sleeper(l *sup.Liveness) Program {
	return Program{Command: "/bin/sleep", Args: []string{"1000"}, Liveness: l}
}

func TestHungCommandIsCrash(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var status, heard atomic.Int64
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			heard.Add(1)
			c.Close()
		}
	}()
	status.Store(200)
	silent := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		heard.Add(1)
		code := int(status.Load())
		if code == 0 {
			<-silent
			return
		}
		w.WriteHeader(code)
	}))
	defer server.Close()
	defer close(silent)
	file, ran := filepath.Join(r.dir, "alive"), filepath.Join(r.dir, "ran")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	probes := func() int64 { // counts probes of all kinds
		lines, _ := os.ReadFile(ran)
		return heard.Load() + int64(len(lines))
	}
	const timeout = 2 * time.Second // a busy machine must answer within it
	quick := func(l *sup.Liveness) *sup.Liveness {
		l.Timeout = sup.Of(timeout)
		return l
	}
	sick := func(code int64) func() { return func() { status.Store(code) } }
	for _, c := range []struct {
		name string
		l    *sup.Liveness
		hang func() // makes the probe start failing
		want string
	}{
		{"command", fastProbe("/bin/sh", "-c", "echo >> "+ran+"; cat "+file), func() { os.Remove(file) }, "liveness probe failed 2 times in a row: exit status 1: cat: " + file + ": No such file"},
		{"a command that hangs", quick(fastProbe("/bin/sh", "-c", "sleep 1000 & sleep 1000")), nil, noAnswer(timeout)},
		{"a command killed", fastProbe("/bin/sh", "-c", "kill -SEGV $$"), nil, "signal: segmentation fault"},
		{"command is not executable", fastProbe("/dev/null"), nil, "/dev/null"},
		{"tcp", fastProbe(listener.Addr().String()), func() { listener.Close() }, "connection refused"},
		{"tcp never listens", fastProbe(machine.Addr()), nil, "connection refused"},
		{"http", fastProbe(server.URL), sick(503), "GET " + server.URL + ": 503 Service Unavailable"},
		{"http timeout", quick(fastProbe(server.URL)), sick(0), noAnswer(timeout)},
	} {
		t.Run(c.name, func(t *testing.T) {
			status.Store(302) // a redirect counts as success
			s := r.start(sleeper(c.l))
			if c.want == "/dev/null" {
				if e := r.waitEnd(s); !e.InitFailed || !strings.HasPrefix(e.Detail, "liveness: command") {
					t.Errorf(`the command ended with %+v, want a failed start whose detail begins with "liveness: command"`,
						e)
				}
				return
			}
			r.waitStarted(s)
			if c.hang != nil {
				before := probes()
				await.True(t, "a few probes", func() bool { return probes() >= before+4 })
				if _, ended := r.endOf(s); ended {
					t.Fatal("a healthy command was killed")
				}
				c.hang()
			}
			e := r.waitEnd(s)
			switch {
			case e.Reason != sup.ExitError || e.InitFailed:
				t.Errorf("the command ended with %+v, want an error after a successful start", e)
			case !strings.HasPrefix(e.Detail, "liveness probe failed 2 times in a row: ") || !strings.Contains(e.Detail, c.want):
				t.Errorf("the detail is %q, want 2 failed liveness probes in a row with the cause %q", e.Detail, c.want)
			}
			if left := leftovers(r.nodeID); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// A stopping command is not probed, and its probes are dead before its exit is reported.
func TestNoProbeOutlivesItsCommand(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	for name, end := range map[string]func(agent.Spawn){
		"stopped": stopIn(r, time.Minute),
		"killed":  func(s agent.Spawn) { r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc}) },
		"fenced":  func(agent.Spawn) { r.Fence() },
	} {
		t.Run(name, func(t *testing.T) {
			probe, file := ticker(r.dir, "daemon")
			l := fastProbe("/usr/bin/env", "ROLE="+probe.Env["ROLE"], probe.Command)
			l.Timeout = 60e9
			s := r.start(sleeper(l))
			pid := waitTicks(t, file)
			end(s)
			e := r.waitEnd(s)
			if alive(pid) || len(leftovers(r.nodeID)) > 0 {
				t.Errorf("%+v: a probe is left", e)
			}
			if want := map[string]sup.ExitReason{"stopped": sup.ExitShutdown, "killed": sup.ExitKilled, "fenced": sup.ExitKilled}[name]; e.Reason != want {
				t.Errorf("%+v, want %s", e, want)
			}
			if name == "fenced" {
				r.session.Seq++
				r.lease(time.Hour)
			}
		})
	}
	ignoresStop := r.start(Program{Command: "/bin/sh", Args: []string{"-c", `trap '' TERM; while :; do sleep 0.05; done`}, Liveness: fastProbe("/bin/false")})
	r.waitStarted(ignoresStop)
	stopIn(r, 500*time.Millisecond)(ignoresStop) // probes must not fail it during the stop
	if e := r.waitEnd(ignoresStop); e.Reason == sup.ExitError && !strings.Contains(e.Detail, "liveness") {
		t.Errorf("the command that ignores its stop ended with %+v, want no error other than a liveness failure", e)
	}
	if r.runningProbes.Load() != 0 {
		await.True(t, "no probe is running", func() bool { return r.runningProbes.Load() == 0 })
	}
}

// A probe that is killed because its command exited does not count as a failure.
func TestProbeFailureAfterExitIsIgnored(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	silent := make(chan struct{})
	asked := make(chan struct{}, 100)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked <- struct{}{}
		<-silent
	}))
	defer server.Close()
	defer close(silent)
	l := fastProbe(server.URL)
	l.Timeout, l.Failures = 60e9, 1
	fenced := r.start(sleeper(l))
	<-asked
	r.Fence()
	if e := r.waitEnd(fenced); e.Reason != sup.ExitKilled || e.Detail != leaseOver {
		t.Errorf("fenced: %+v", e)
	}
	r.session.Seq++
	r.lease(time.Hour)

	ran := filepath.Join(r.dir, "ran")
	l = fastProbe("/bin/sh", "-c", "echo > "+ran+"; exec sleep 1000")
	l.Timeout, l.Failures = 60e9, 1
	// Its daemon keeps the guardian busy for a while after the probe is gone.
	own := r.start(Program{Command: "/bin/sh", Args: []string{"-c", "until [ -s " + ran + " ]; do sleep 0.01; done; env -i sleep 1000 & exit 3"}, Liveness: l})
	if e := r.waitEnd(own); e.Reason != sup.ExitError || e.Detail != "exit status 3" {
		t.Errorf("ended by itself: %+v", e)
	}
}

func TestExited(t *testing.T) {
	const three, killed = syscall.WaitStatus(3 << 8), syscall.WaitStatus(syscall.SIGKILL)
	for name, c := range map[string]struct {
		task   *task
		status syscall.WaitStatus
		fenced bool
		reason sup.ExitReason
		detail string
	}{
		"failure":                         {&task{}, three, false, sup.ExitError, "exit status 3"},
		"success":                         {&task{}, 0, false, sup.ExitNormal, ""},
		"hung":                            {&task{kill: killState{failure: "it hung", detail: "it hung"}}, killed, true, sup.ExitError, "it hung"},
		"success before the probe's kill": {&task{kill: killState{failure: "it hung", detail: "it hung"}}, 0, false, sup.ExitNormal, ""},
		"fenced":                          {&task{}, killed, true, sup.ExitKilled, leaseOver},
		"killed externally":               {&task{}, killed, false, sup.ExitError, "signal: killed"},
		"asked":                           {&task{stop: stopState{begun: true}}, three, false, sup.ExitShutdown, "exit status 3"},
	} {
		if e := c.task.exited(c.status, c.fenced); e.Reason != c.reason || e.Detail != c.detail {
			t.Errorf("%s: exited() = %+v, want the reason %s and the detail %q", name, e, c.reason, c.detail)
		}
	}
}

// Probes die with the guardian, and probing works again under the next guardian.
func TestProbesOfLostGuardian(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	l := fastProbe("/bin/sleep", "1000")
	l.Timeout = 60e9
	s := r.start(sleeper(l))
	await.True(t, "a probe runs", func() bool { return r.runningProbes.Load() == 1 })
	r.waitStarted(s)
	pid := r.guardianPID(0)
	switch p, err := os.FindProcess(pid); {
	case err != nil:
		t.Fatalf("cannot find the guardian: %v", err)
	case p.Kill() != nil:
		t.Fatalf("cannot kill the guardian, process %d", pid)
	}
	if e := r.waitEnd(s); e.Detail != "guardian lost" {
		t.Errorf(`the command of the killed guardian ended with %+v, want the detail "guardian lost"`, e)
	}
	await.True(t, "no probe is running", func() bool { return r.runningProbes.Load() == 0 })
	r.guardianPID(pid)
	again := r.start(sleeper(fastProbe("/bin/false")))
	if e := r.waitEnd(again); !strings.HasPrefix(e.Detail, "liveness probe failed 2 times in a row") {
		t.Errorf("under the new guardian, the command ended with %+v, want 2 failed liveness probes in a row", e)
	}
}

// A probe's daemonized descendants are killed, but those of other commands are not.
func TestProbeDescendantsAreKilled(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	bystander, still := ticker(r.dir, "daemon", "BARE")
	other := r.start(bystander)
	keep := waitTicks(t, still)
	probe, file := ticker(r.dir, "daemon")
	l := fastProbe("/usr/bin/env", "ROLE="+probe.Env["ROLE"], probe.Command)
	l.Timeout, l.Failures = 1e9, 1000
	s := r.start(sleeper(l))
	first := waitTicks(t, file)
	await.True(t, "the first probe's daemon is dead", func() bool { return !alive(first) })
	if _, ended := r.endOf(s); ended {
		t.Error("the probed command exited")
	}
	if !alive(keep) {
		t.Error("another command's daemon is gone")
	}
	for _, c := range []agent.Spawn{s, other} {
		r.Kill(agent.Kill{Key: c.Key, Inc: c.Inc})
		r.waitEnd(c)
	}
}
