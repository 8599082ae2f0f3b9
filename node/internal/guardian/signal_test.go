//go:build linux

package guardian

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// A manual signal reaches only the main process, and a resulting exit counts as unrequested.
func TestManualSignals(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	out := filepath.Join(t.TempDir(), "out")
	said := func(want string) {
		t.Helper()
		await.True(t, want, func() bool { text, _ := os.ReadFile(out); return string(text) == want })
	}
	s := r.start(Program{Command: "/bin/sh", Args: []string{"-c",
		`(trap "echo child >> $0" HUP; while :; do sleep 0.01; done) & trap "echo main >> $0" HUP; echo up > $0; while :; do sleep 0.01; done`, out}})
	r.waitStarted(s)
	said("up\n")
	for range 2 {
		if !r.Signal(s.Key, s.Inc, unix.SIGHUP) {
			t.Fatal("Signal returned false for a running command")
		}
		said("up\nmain\n")
		if err := os.WriteFile(out, []byte("up\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if r.Signal(s.Key, sup.Incarnation{Gen: 1, Index: 99}, unix.SIGKILL) {
		t.Error("another incarnation was sent a signal")
	}
	if !r.Signal(s.Key, s.Inc, unix.SIGKILL) {
		t.Error("Signal returned false for SIGKILL")
	}
	if e := r.waitEnd(s); e.Reason != sup.ExitError || e.Detail != "signal: killed" {
		t.Errorf("ended %+v", e)
	}
	if r.Signal(s.Key, s.Inc, unix.SIGHUP) {
		t.Error("Signal returned true for an exited command")
	}
}

// The reported PID is valid in the host's namespace.
func TestReportedPIDIsHostPID(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	for _, isolation := range []Isolation{Group, PIDNamespace} {
		t.Run(string(isolation), func(t *testing.T) {
			if isolation == PIDNamespace {
				machine.NeedPIDNamespace(t)
			}
			r := newRig(t, func(c *Config) { c.Isolation = isolation })
			for range 3 {
				s := r.start(Program{Command: "/bin/sleep", Args: []string{"1000"}})
				r.waitStarted(s)
				pid := 0
				for _, e := range r.seen() {
					if e, is := e.(agent.Started); is && e.Inc == s.Inc {
						pid = e.PID
					}
				}
				await.Nil(t, "the pid of "+s.Key.String(), func() error { // environ is empty during exec
					if env, _ := os.ReadFile(proc.Path(pid, "environ")); !strings.Contains(string(env), envChild+"="+string(s.Key.Child)+"\x00") {
						return fmt.Errorf("%d belongs to another command", pid)
					}
					return nil
				})
			}
		})
	}
}

// Only unrequested exits include the last output.
func TestLastOutput(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	long := strings.Repeat("x", 1000)
	for _, c := range []struct{ script, want string }{
		{"echo reading shop.conf; echo no such file >&2; exit 78", "reading shop.conf\nno such file"},
		{"printf 'no end of line'; exit 1", "no end of line"},
		{"exit 1", ""},
		{"echo over", "over"},
		{"printf '" + long + "\\nlast\\n'; exit 1", "last"},
		{"printf '" + long + "'; exit 1", long[:512]},
		{`printf 'caf\351'; exit 1`, "caf\uFFFD"},
	} {
		if e := r.waitEnd(r.shell(c.script)); e.Output != c.want {
			t.Errorf("%.40s: output is %q, want %q", c.script, e.Output, c.want)
		}
	}
	s := r.shell("echo up; exec sleep 1000")
	r.waitStarted(s)
	stopIn(r, time.Minute)(s)
	if e := r.waitEnd(s); e.Output != "" {
		t.Errorf("ended %+v", e)
	}
}

// A SIGKILL that coincides with an OOM kill on the host is reported as a possible OOM kill.
func TestHostOutOfMemory(t *testing.T) {
	r := newRig(t)
	vmstat := filepath.Join(t.TempDir(), "vmstat")
	says := func(n int) {
		if err := os.WriteFile(vmstat, fmt.Appendf(nil, "pgfault 9\noom_kill %d\nswap_ra 0\n", n), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	says(7)
	r.oomCounter.vmstat = vmstat
	for killed, want := range map[int]string{7: "signal: killed", 8: outOfMemory + " (signal: killed)"} {
		says(7)
		r.oomCounter.kills(0)
		s := r.shell("exec sleep 1000")
		r.waitStarted(s)
		says(killed)
		if err := unix.Kill(r.pid(s), unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if e := r.waitEnd(s); e.Detail != want || e.Reason != sup.ExitError {
			t.Errorf("%d: %+v, want %q", killed, e, want)
		}
	}
}

// The exit detail mentions shutdown_timeout only if that caused the immediate kill.
func TestKilledAtOnce(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	for timeout, want := range map[time.Duration]string{time.Minute: "killed at once", 0: "killed at once, as its shutdown_timeout is 0s"} {
		r.index++
		s := spawnOf(r.session, fmt.Sprintf("c%d", r.index), r.index, Program{Command: "/bin/sleep", Args: []string{"1000"}})
		s.ShutdownTimeout = int64(timeout)
		r.Spawn(s)
		r.waitStarted(s)
		stopIn(r, time.Hour)(s)
		stopIn(r, 0)(s)
		if e := r.waitEnd(s); e.Reason == sup.ExitKilled && e.Detail != want {
			t.Errorf("ended %+v, want %q", e, want)
		}
	}
}
