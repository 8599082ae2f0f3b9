//go:build linux

package guardian

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// until returns r with a short probe interval.
func until(r sup.Ready) *sup.Ready {
	if !r.Notify && r.After == 0 {
		r.Interval, r.Timeout = 10e6, 5e9
	}
	return &r
}

func TestStartWaitsForReadiness(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	file := filepath.Join(r.dir, "ready")
	addr := machine.Addr()
	create := func() {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Error(err)
		}
	}
	notify, ticks := ticker(r.dir, "notify", "X")
	for name, c := range map[string]struct {
		p      Program
		become func()
	}{
		"command": {Program{Command: "/bin/sleep", Args: []string{"1000"}, Ready: until(sup.Ready{Command: []string{"/usr/bin/test", "-e", file}})}, create},
		"tcp": {Program{Command: "/bin/sleep", Args: []string{"1000"}, Ready: until(sup.Ready{TCP: addr})}, func() {
			l, err := net.Listen("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
		}},
		"notify": {Program{Command: notify.Command, Env: map[string]string{"ROLE": "notify:" + ticks, "NOTIFY_SOCKET": "/nowhere"}, Ready: until(sup.Ready{Notify: true})},
			func() { _ = os.WriteFile(ticks, nil, 0o600) }},
	} {
		os.Remove(file)
		s := r.start(c.p)
		await.True(t, name+" runs", func() bool { return r.pid(s) != 0 })
		if r.started(s) {
			t.Errorf("%s: Started was reported before readiness", name)
		}
		c.become()
		r.waitStarted(s)
		stopIn(r, time.Minute)(s)
		if e := r.waitEnd(s); e.Reason != sup.ExitShutdown {
			t.Errorf("%s: the stopped command ended with %+v, want the reason %s", name, e, sup.ExitShutdown)
		}
	}
	began := time.Now()
	s := r.start(Program{Command: "/bin/sleep", Args: []string{"1000"}, Ready: until(sup.Ready{After: 200e6}), Liveness: fastProbe("/bin/false")})
	r.waitStarted(s)
	if took := time.Since(began); took < 200*time.Millisecond {
		t.Errorf("ready after %s, want at least 200ms", took)
	}
	if e := r.waitEnd(s); !strings.HasPrefix(e.Detail, "liveness probe failed 2 times") || e.InitFailed {
		t.Errorf("got %+v, want a liveness failure", e)
	}
}

func TestExitBeforeReady(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	later, short := until(sup.Ready{After: 3600e9}), startAllowance()
	slow := "was not ready within " + short.String()
	cases := map[string]struct {
		script string
		ready  *sup.Ready
		within time.Duration // init_timeout
		mayEnd bool
		act    func(agent.Spawn)
		want   agent.Ended
	}{
		"fails":                        {"echo one; echo no config >&2; exit 3", later, 0, true, nil, agent.Ended{Reason: sup.ExitError, InitFailed: true, Detail: "ended before it was ready: exit status 3: one\nno config", Cause: "ended before it was ready: exit status 3"}},
		"permanent child exits with 0": {"exit 0", later, 0, false, nil, agent.Ended{Reason: sup.ExitError, InitFailed: true, Detail: "ended before it was ready: " + sup.HintExitedImmediately + sup.HintStdin, Cause: "ended before it was ready: exit status 0"}},
		"transient child exits with 0": {"exit 0", later, 0, true, nil, agent.Ended{Reason: sup.ExitNormal, Cause: "exit status 0"}},
		"is too slow":                  {"echo waiting; exec sleep 1000", later, short, false, nil, agent.Ended{Reason: sup.ExitError, InitFailed: true, Detail: slow + " (init_timeout): waiting", Cause: slow}},
		"is too slow for a probe":      {"exec sleep 1000", until(sup.Ready{Command: []string{"/bin/false"}}), short, false, nil, agent.Ended{Reason: sup.ExitError, InitFailed: true, Detail: slow + " (init_timeout): exit status 1", Cause: slow}},
		"never sends READY=1":          {"exec sleep 1000", until(sup.Ready{Notify: true}), short, false, nil, agent.Ended{Reason: sup.ExitError, InitFailed: true, Detail: slow + " (init_timeout): it did not send READY=1 to NOTIFY_SOCKET", Cause: slow}},
		"is stopped":                   {"exec sleep 1000", later, 0, false, stopIn(r, time.Minute), agent.Ended{Reason: sup.ExitShutdown, Detail: "signal: terminated", Cause: "signal: terminated", ExitStatus: 143}},
		"probe is not executable":      {"exec sleep 1000", until(sup.Ready{Command: []string{"/dev/null"}}), 0, false, nil, agent.Ended{Reason: sup.ExitError, InitFailed: true, Unfit: true, Detail: `ready: command "/dev/null" is not executable; chmod +x /dev/null`}},
	}
	spawns := map[string]agent.Spawn{}
	for name, c := range cases {
		r.index++
		s := spawnOf(r.session, fmt.Sprint("c", r.index), r.index, Program{Command: "/bin/sh", Args: []string{"-c", c.script}, Ready: c.ready})
		s.MayEnd = c.mayEnd
		if c.within > 0 {
			s.InitTimeout = int64(c.within)
		}
		r.Spawn(s)
		if c.act != nil {
			await.True(t, name+" runs", func() bool { return r.pid(s) != 0 })
			c.act(s)
		}
		spawns[name] = s
	}
	for name, c := range cases {
		s := spawns[name]
		e := r.waitEnd(s)
		c.want.Key, c.want.Inc = e.Key, e.Inc
		if e != c.want {
			t.Errorf("%s: %+v, want %+v", name, e, c.want)
		}
		if r.started(s) != (c.want.Reason == sup.ExitNormal) {
			t.Errorf("%s: started is %t", name, r.started(s))
		}
	}
}

// pid returns the PID of a running command, or 0.
func (r *rig) pid(s agent.Spawn) int {
	r.Runner.mu.Lock()
	defer r.Runner.mu.Unlock()
	if c := r.tasks[id{s.Key, s.Inc}]; c != nil {
		return c.process.pid
	}
	return 0
}

// A listener that predates the command does not make it ready.
func TestReadinessIgnoresPriorListeners(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	foreign := httptest.NewServer(http.NotFoundHandler())
	defer foreign.Close()
	taken := foreign.Listener.Addr().String()
	r := newRig(t)
	for _, ready := range []sup.Ready{{TCP: taken}, {HTTP: foreign.URL}} {
		r.index++
		s := spawnOf(r.session, "c", r.index, Program{Command: "/bin/sleep", Args: []string{"1000"}, Ready: until(ready)})
		s.InitTimeout = int64(startAllowance())
		r.Spawn(s)
		want := fmt.Sprintf("%s is taken: process %d (", taken, os.Getpid())
		switch e := r.waitEnd(s); {
		case !e.InitFailed:
			t.Errorf("with the readiness %+v, the command ended with %+v, want a failed start", ready, e)
		case !strings.Contains(e.Detail, want) || !strings.HasSuffix(e.Detail, "was listening before this command started"):
			t.Errorf("with the readiness %+v, the detail is %q, want %q and that it was listening before",
				ready, e.Detail, want)
		}
	}
	own := machine.Addr()
	r.waitStarted(r.start(Program{Command: testBinary(), Env: map[string]string{"ROLE": "listen:" + own}, Ready: until(sup.Ready{TCP: own})}))
}

// A replacement without a readiness check must stay up for trialTime to count as started.
func TestReplacementWithoutReadiness(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	trial := func(p Program, within time.Duration) agent.Spawn {
		r.index++
		s := spawnOf(r.session, "c", r.index, p)
		s.Trial, s.InitTimeout = true, int64(within)
		r.Spawn(s)
		return s
	}
	s := trial(Program{Command: "/bin/sh", Args: []string{"-c", "echo no config; exit 3"}}, time.Minute)
	switch e := r.waitEnd(s); {
	case !e.InitFailed || e.Detail != "ended before it was ready: exit status 3: no config":
		t.Errorf("the replacement ended with %+v, want a failed start with its exit status and last output", e)
	case r.started(s):
		t.Error("the replacement that exited was reported as started, want no Started event")
	}
	for _, within := range []time.Duration{time.Minute, trialTime} {
		began, want := time.Now(), min(trialTime, within/2)
		r.waitStarted(trial(Program{Command: "/bin/sleep", Args: []string{"1000"}}, within))
		if took := time.Since(began); took < want {
			t.Errorf("started after %s, want at least %s with init_timeout %s", took, want, within)
		}
	}
	if said := (Program{Ready: &sup.Ready{Notify: true}}).readyCondition(agent.Spawn{Spawn: lease.Spawn{Trial: true}}); !said.Notify {
		t.Errorf("readiness is %+v, want the configured check", said)
	}
}

// Startable finds errors without starting the commands.
func TestStartable(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	args := func(text string) []json.RawMessage { return []json.RawMessage{json.RawMessage(text)} }
	commands, want := [][]json.RawMessage{}, []string{}
	for _, c := range [][2]string{
		{`{"command": "/bin/sleep", "args": ["1"]}`, ""},
		{`{"command": "/no/such"}`, `command "/no/such" does not exist on this node`},
		{`{"command": "/bin/sleep", "user": "nobody-of-this-name"}`, `user "nobody-of-this-name" does not exist on this node`},
		{`{"command": "/bin/sleep", "dir": "/no/such"}`, `dir "/no/such" does not exist`},
		{`{"command": "/bin/sleep", "ready": {"command": ["/no/such"]}}`, `ready: command "/no/such" does not exist`},
		{`{"command": "/bin/sleep", "liveness": {"command": ["/no/such"]}}`, `liveness: command "/no/such" does not exist`},
	} {
		commands, want = append(commands, args(c[0])), append(want, c[1])
	}
	wrong, known := r.Startable(t.Context(), commands)
	if !known || len(wrong) != len(want) {
		t.Fatalf("%q, known=%t", wrong, known)
	}
	for i := range want {
		switch {
		case !strings.HasPrefix(wrong[i], want[i]):
			t.Errorf("Startable(%s) = %q, want it to begin with %q", commands[i], wrong[i], want[i])
		case want[i] == "" && wrong[i] != "":
			t.Errorf("Startable(%s) = %q, want no complaint", commands[i], wrong[i])
		}
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if _, known := r.Startable(over, commands); known {
		t.Error("Startable returned a result after cancellation")
	}
}
