//go:build linux

package guardian

import (
	"os/exec"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

func TestNotifyProtocol(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	cases := []struct {
		name, script   string
		watchdog, stop time.Duration
		want           string
	}{
		{name: "ready after setuid", script: `setuid(65534); notify("READY=1"); exit 3`, want: "exit status 3"},
		{name: "failure status", script: `notify("STATUS=no config\nERRNO=2"); exit 1`,
			want: "ended before it was ready: exit status 1; last status: no config (no such file or directory)"},
		{name: "main PID", script: `$p = $$; if ($c = fork) { notify("MAINPID=$c\nREADY=1"); exit }
			select undef, undef, undef, 0.01 while kill 0, $p; exit 4`, want: "exit status 4"},
		{name: "stop reaches the new main process", stop: time.Minute, want: "exit status 5",
			script: `pipe R, W; $p = $$; if (fork) { close W; <R>; exit } setsid; $SIG{TERM} = sub { exit 5 };
			notify("MAINPID=$$"); close W; select undef, undef, undef, 0.01 while kill 0, $p; notify("READY=1"); sleep`},
		{name: "foreign main PID", script: `notify("MAINPID=" . getppid . "\nREADY=1"); exit 6`, want: "exit status 6"},
		{name: "watchdog", watchdog: 100 * time.Millisecond, want: "watchdog timeout: no WATCHDOG=1 within 100ms",
			script: `$ENV{WATCHDOG_USEC} == 100000 or die; $SIG{ABRT} = sub { exit }; notify("READY=1"); sleep`},
		{name: "watchdog fed", watchdog: 2 * time.Second, want: "exit status 7",
			script: `notify("READY=1"); for (1..25) { notify("WATCHDOG=1"); select undef, undef, undef, 0.1 } exit 7`},
		{name: "watchdog set at run time", want: "watchdog timeout: no WATCHDOG=1 within 50ms",
			script: `$SIG{ABRT} = "IGNORE"; notify("READY=1\nWATCHDOG_USEC=50000"); sleep`},
		{name: "watchdog trigger", want: "watchdog triggered by the command",
			script: `$SIG{ABRT} = sub { exit }; notify("READY=1"); notify("WATCHDOG=trigger"); sleep`},
	}
	var spawns []agent.Spawn
	for _, c := range cases {
		s := r.perl(Program{Ready: &sup.Ready{Notify: true}, Watchdog: sup.Of(c.watchdog)}, c.script, func(s *agent.Spawn) {
			s.InitTimeout, s.ShutdownTimeout = 0, int64(200*time.Millisecond)
		})
		if c.stop > 0 {
			r.waitStarted(s)
			stopIn(r, c.stop)(s)
		}
		spawns = append(spawns, s)
	}
	for i, c := range cases {
		if e := r.waitEnd(spawns[i]); e.Detail != c.want || (e.Reason == sup.ExitError) != (c.stop == 0) {
			t.Errorf("%s: got %+v, want %q", c.name, e, c.want)
		}
	}
}

// The test expires each timeout itself, once the extension has arrived. A real timeout could pass
// before a slow machine has started the command.
func TestNotifyExtendsTimeouts(t *testing.T) {
	r := newRig(t)
	s := r.perl(Program{Ready: &sup.Ready{Notify: true}}, `
		$SIG{USR1} = sub { $go = 1 };
		sub extend { $go = 0; notify("EXTEND_TIMEOUT_USEC=600000000\nSTATUS=" . shift); select undef, undef, undef, 0.01 until $go }
		$SIG{TERM} = sub { extend("stopping"); exit 9 };
		extend("starting"); notify("READY=1"); select undef, undef, undef, 0.01 while 1`)
	expireWhile := func(status string, expire func(*task)) {
		await.True(t, "the command is "+status, func() (reported bool) {
			r.touch(id{s.Key, s.Inc}, func(c *task) {
				if reported = c.notify.status == status; reported {
					expire(c)
				}
			})
			return reported
		})
		r.Signal(s.Key, s.Inc, unix.SIGUSR1)
	}
	expireWhile("starting", func(c *task) { c.start.timedOut = true })
	r.waitStarted(s)
	stopIn(r, time.Hour)(s)
	expireWhile("stopping", func(c *task) { c.stop.deadline = boottime.Now() })
	if e := r.waitEnd(s); e.Detail != "exit status 9" {
		t.Errorf("got %+v, want exit status 9", e)
	}
}

// systemd-notify fails unless the descriptor of its BARRIER=1 is closed.
func TestSystemdNotify(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	if _, err := exec.LookPath("systemd-notify"); err != nil {
		t.Skip("systemd-notify is not installed")
	}
	r := newRig(t)
	s := r.start(Program{Command: "sh", Args: []string{"-c", "systemd-notify --ready && exit 3"}, Ready: &sup.Ready{Notify: true}})
	if e := r.waitEnd(s); e.Detail != "exit status 3" {
		t.Errorf(`the command that ran systemd-notify ended with %+v, want the detail "exit status 3"`, e)
	}
}
