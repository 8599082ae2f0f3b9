//go:build linux

package guardian

import (
	"encoding/json"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestS5ExitReasons(t *testing.T) {
	r := newRig(t)
	ignoresStop := `trap '' TERM; echo on > $0; while :; do sleep 0.05; done`
	handlesStop := `trap 'exit 7' TERM; echo on > $0; while :; do sleep 0.01; done`
	for _, c := range []struct {
		name, script string
		act          func(agent.Spawn)
		reason       sup.ExitReason
		detail       string
	}{
		{"status 0", "exit 0", nil, sup.ExitNormal, ""},
		{"status 3", "exit 3", nil, sup.ExitError, "exit status 3"},
		{"a signal", "kill -KILL $$", nil, sup.ExitError, "signal: killed"},
		{"another signal", "kill -SEGV $$", nil, sup.ExitError, "signal: segmentation fault"},
		{"asked to stop", "sleep 1000", stopIn(r, time.Minute), sup.ExitShutdown, "signal: terminated"},
		{"stop without timeout", "sleep 1000", func(s agent.Spawn) { r.Stop(agent.Stop{Key: s.Key, Inc: s.Inc, Timeout: -1}) }, sup.ExitShutdown, "signal: terminated"},
		{"status 7 during stop", handlesStop, stopIn(r, time.Minute), sup.ExitShutdown, "exit status 7"},
		{"does not stop in time", ignoresStop, stopIn(r, 50*time.Millisecond), sup.ExitKilled, "did not stop within 50ms"},
		{"zero stop timeout", handlesStop, stopIn(r, 0), sup.ExitKilled, "killed at once"},
		{"killed", handlesStop, func(s agent.Spawn) { r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc}) }, sup.ExitKilled, "killed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			up := filepath.Join(t.TempDir(), "up")
			s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", c.script, up}})
			r.waitStarted(s)
			if c.script == ignoresStop || c.script == handlesStop { // its trap is set
				await.True(t, "the script is up", func() bool { _, err := os.Stat(up); return err == nil })
			}
			if c.act != nil {
				c.act(s)
			}
			e := r.waitEnd(s)
			switch {
			case e.Reason != c.reason || !strings.HasPrefix(e.Detail, c.detail):
				t.Errorf("the command ended with %+v, want the reason %s and a detail that begins with %q",
					e, c.reason, c.detail)
			case e.InitFailed:
				t.Errorf("the command ended with %+v, want InitFailed = false", e)
			}
		})
	}
}

func TestStopNamesTheProcessesThatItKills(t *testing.T) {
	machine.NeedPidfds(t)
	const stubborn = `(trap '' TERM; exec sleep 1000) & `
	const up = `until [ "$(cat /proc/$!/comm)" = sleep ]; do :; done; `
	const wait = `echo on > $0; wait`
	r := newRig(t)
	for name, c := range map[string]struct {
		script  string
		timeout time.Duration
		want    string
	}{
		"the shell dies":            {stubborn + up + wait, time.Minute, "sleep"},
		"the shell exits":           {`trap 'exit 0' TERM; ` + stubborn + up + wait, time.Minute, "sleep"},
		"the shell does not stop":   {`trap '' TERM; ` + stubborn + up + wait, 50 * time.Millisecond, "sleep"},
		"the program is a daemon":   {`(` + stubborn + up + `); echo on > $0; exec tail -f /dev/null`, time.Minute, "sleep"},
		"the signal ends both":      {`sleep 1000 & ` + up + wait, time.Minute, ""},
		"the parent ends its child": {`trap 'kill -KILL $!; wait; exit' TERM; ` + stubborn + up + wait, time.Minute, ""},
		"the program has a pool":    {`printf pool > /proc/self/comm; (trap '' TERM; echo on > $0; while :; do :; done) & wait`, time.Minute, ""},
		"a kill was requested":      {stubborn + up + wait, 0, ""},
	} {
		file := filepath.Join(t.TempDir(), "up")
		s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", c.script, file}})
		r.waitStarted(s)
		await.True(t, "the script is up", func() bool { _, err := os.Stat(file); return err == nil })
		stopIn(r, c.timeout)(s)
		if e := r.waitEnd(s); e.Leftovers != c.want {
			t.Errorf("%s: ended %+v, want the leftovers %q", name, e, c.want)
		}
	}
}

func stopIn(r *rig, d time.Duration) func(agent.Spawn) {
	return func(s agent.Spawn) { r.Stop(agent.Stop{Key: s.Key, Inc: s.Inc, Timeout: int64(d)}) }
}

// The stop signal goes to the process group, and shutdown_timeout still applies.
func TestCustomStopSignal(t *testing.T) {
	machine.NeedPrograms(t, "/bin/bash")
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	for _, name := range append(sup.StopSignals, "") {
		t.Run(string(name), func(t *testing.T) {
			up := filepath.Join(t.TempDir(), "up")
			short := strings.TrimPrefix(string(name), "SIG")
			if name == "" {
				short = "TERM"
			}
			s := r.start(Program{Command: "/bin/bash", Args: []string{"-c",
				`for s in TERM INT QUIT HUP ABRT USR1 USR2 WINCH TSTP TTIN TTOU ALRM PWR RTMIN+3; do trap "echo $s > $0; exit 0" $s; done; echo on > $0; while :; do sleep 0.01; done`, up}, StopSignal: name})
			r.waitStarted(s)
			await.True(t, "the script is up", func() bool { text, _ := os.ReadFile(up); return string(text) == "on\n" })
			stopIn(r, time.Minute)(s)
			if e := r.waitEnd(s); e.Reason != sup.ExitShutdown || e.Detail != "exit status 0" {
				t.Errorf("ended %+v", e)
			}
			if text, _ := os.ReadFile(up); string(text) != short+"\n" {
				t.Errorf("received signal %q", text)
			}
		})
	}
	ignoresStop := r.start(Program{Command: "/bin/sleep", Args: []string{"1000"}, StopSignal: "SIGWINCH"}) // which it ignores
	r.waitStarted(ignoresStop)
	stopIn(r, 50*time.Millisecond)(ignoresStop)
	if e := r.waitEnd(ignoresStop); e.Reason != sup.ExitKilled || e.Detail != "did not stop within 50ms" {
		t.Errorf("ended %+v", e)
	}
}

func TestStartErrorsSuggestRemedy(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	noInterpreter := write("no-interpreter", "#!/nowhere/sh\n", 0o755)
	noProgram := write("no-program", "\x00\x01\x02", 0o755)
	noExec := write("no-exec", "#!/bin/sh\n", 0o644)
	r := newRig(t, func(c *Config) { c.Allow = Allow{dir + "/*", "/bin/**"} })
	for _, c := range []struct {
		name    string
		program Program
		text    string
	}{
		{"relative", Program{Command: "./x"}, "is a relative path"},
		{"not in PATH", Program{Command: "no-such-program"}, "is not in PATH"},
		{"own PATH", Program{Command: "sh", Env: map[string]string{"PATH": dir}}, "is not in PATH (" + dir + ")"},
		{"missing", Program{Command: "/no/such"}, "does not exist on this node"},
		{"not allowed", Program{Command: "/etc/passwd"}, "add /etc/passwd or a glob that matches it to exec.allow"},
		{"directory", Program{Command: dir + "/../" + filepath.Base(dir)}, "is not allowed"},
		{"not executable", Program{Command: noExec}, "chmod +x"},
		{"interpreter", Program{Command: noInterpreter}, "is a script for /nowhere/sh, which does not exist on this node"},
		{"Windows line endings", Program{Command: write("windows", "#!/usr/bin/env sh\r\nexit\r\n", 0o755)}, `has Windows line endings, which break its #! line; convert it: sed -i 's/\r$//' ` + dir + "/windows"},
		{"a byte-order mark", Program{Command: write("mark", "\ufeff#!/bin/sh\n", 0o755)}, "begins with a byte-order mark"},
		{"invalid executable", Program{Command: noProgram}, "neither an executable for this machine"},
		{"bad dir", Program{Command: noInterpreter, Dir: "/no/dir"}, `dir "/no/dir" does not exist`},
		{"dir is a file", Program{Command: noInterpreter, Dir: noExec}, "is not a directory"},
		{"reserved", Program{Command: noInterpreter, Env: map[string]string{"SUPNODE_NODE_ID": "x"}}, "SUPNODE_NODE_ID is reserved"},
		{"too long", Program{Command: write("script", "#!/bin/sh\n", 0o755), Args: []string{strings.Repeat("x", 9<<20)}}, "more than"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := r.start(c.program)
			e := r.waitEnd(s)
			switch {
			case !e.InitFailed || !e.Unfit:
				t.Errorf("the command ended with %+v, want InitFailed and Unfit", e)
			case e.Reason != sup.ExitError || !strings.Contains(e.Detail, c.text):
				t.Errorf("the command ended with %+v, want the reason %s and a detail that contains %q",
					e, sup.ExitError, c.text)
			case r.started(s):
				t.Error("the command was reported as started, want no Started event")
			}
		})
	}
	bad := spawnOf(r.session, "bad", 1000, Program{})
	bad.Args = []json.RawMessage{[]byte(`{"command": "/bin/sh", "argz": []}`)}
	r.Spawn(bad)
	if e := r.waitEnd(bad); !e.InitFailed || !strings.Contains(e.Detail, "argz") {
		t.Errorf("ended %+v, want an init failure that names the unknown field", e)
	}
}

func TestIdentityEnvironmentVariables(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	t.Setenv("SUPNODE_SECRET", "no")
	t.Setenv("INHERITED", "yes")
	t.Setenv("LATIN", "caf\xe9") // not valid UTF-8
	t.Setenv("HOME", "")
	home := "" // a UID without an account has none
	if me, err := user.Current(); err == nil {
		home = me.HomeDir
	}
	r := newRig(t)
	out := filepath.Join(t.TempDir(), "env")
	s := r.start(Program{
		Command: "sh", Args: []string{"-c", `env > $0; pwd >> $0; ls -l /proc/self/fd >> $0; cat >> $0`, out},
		Env: map[string]string{"INHERITED": "no", "A": "b"}, Dir: "/usr",
	})
	r.waitEnd(s)
	text, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"SUPNODE_SUPERVISOR=pool", "SUPNODE_CHILD=c1", "SUPNODE_NODE=n1", "SUPNODE_NODE_ID=" + r.nodeID,
		"SUPNODE_INCARNATION=" + strconv.FormatUint(s.Inc.Token(), 10), "A=b", "INHERITED=no", "LATIN=caf\xe9", "HOME=" + home, "/usr",
	} {
		if !strings.Contains("\n"+string(text), "\n"+want+"\n") {
			t.Errorf("no line %q", want)
		}
	}
	for _, not := range []string{"SUPNODE_SECRET", wire.EnvGuardian, "socket", "timerfd", "pidfd"} {
		if strings.Contains(string(text), not) {
			t.Errorf("the command inherited %s:\n%s", not, text)
		}
	}
}

func TestLongCommandLineArrives(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	args := []string{"-c", `exit $(( $# == 20 && ${#1} == 100000 ? 0 : 1 ))`, "sh"}
	for range 20 {
		args = append(args, strings.Repeat("x", 100_000))
	}
	if e := r.waitEnd(r.start(Program{Command: "/bin/sh", Args: args[:13]})); e.Detail != "exit status 1" {
		t.Errorf("ended %+v", e)
	}
	args = args[:3]
	for range 20 {
		args = append(args, strings.Repeat("x", 100_000))
	}
	if e := r.waitEnd(r.start(Program{Command: "/bin/sh", Args: args})); e.Reason != sup.ExitNormal {
		// The kernel's limit may be below 2 MB.
		if !strings.Contains(e.Detail, "too long") {
			t.Errorf("ended %+v", e)
		}
	}
}

func TestDescendantsAreKilledBeforeExitIsReported(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	for _, bare := range [][]string{nil, {"BARE"}} {
		t.Run(fmt.Sprint("bare", bare), func(t *testing.T) {
			bystander, still := ticker(r.dir, "daemon")
			other := r.start(bystander)
			waitTicks(t, still)

			p, file := ticker(r.dir, "daemon", bare...)
			s := r.start(p)
			pid := waitTicks(t, file)
			r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
			r.waitEnd(s)
			if alive(pid) {
				t.Error("a daemon is alive after its command's exit was reported")
			}
			if pid, _, _ := ticks(still); !alive(pid) {
				t.Error("the daemon of another command was killed")
			}
			r.Kill(agent.Kill{Key: other.Key, Inc: other.Inc})
			r.waitEnd(other)
		})
	}
	t.Run("main process exits immediately", func(t *testing.T) {
		p, file := ticker(r.dir, "daemon-and-leave")
		s := r.start(p)
		r.waitEnd(s)
		if pid, _, _ := ticks(file); pid != 0 && alive(pid) {
			t.Error("a daemon is alive after its command's exit was reported")
		}
	})
	t.Run("a group", func(t *testing.T) {
		s := r.shell(`sleep 1000 & sleep 1000 & exit 0`)
		if e := r.waitEnd(s); e.Reason != sup.ExitNormal {
			t.Errorf("ended %+v", e)
		}
		if left := leftovers(r.nodeID); len(left) > 0 {
			t.Errorf("left: %v", left)
		}
	})
}

func TestStoppedBeforeItStarted(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	for range 50 {
		s := r.shell("exec sleep 1000")
		r.Stop(agent.Stop{Key: s.Key, Inc: s.Inc, Timeout: int64(time.Minute)})
		if e := r.waitEnd(s); e.Reason != sup.ExitShutdown || e.InitFailed {
			t.Fatalf("ended %+v", e)
		}
	}
}

func TestSpawnIsIdempotent(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	out := filepath.Join(t.TempDir(), "out")
	s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", `echo x >> $0; exec sleep 1000`, out}})
	r.Spawn(s)
	r.waitStarted(s)
	r.Spawn(s)
	r.Stop(agent.Stop{Key: s.Key, Inc: sup.Incarnation{Gen: 1, Index: 99}}) // unknown incarnation
	r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
	r.waitEnd(s)
	if r.count(agent.Started{}) != 1 || r.count(agent.Ended{}) != 1 {
		t.Errorf("events: %v", r.seen())
	}
}

func TestShortCommands(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	const n = 300
	began := time.Now()
	for range n {
		r.start(Program{Command: "/bin/true"})
	}
	await.True(t, "all commands exit", func() bool { return r.count(agent.Ended{}) == n })
	t.Logf("%d short commands: %.0f a second", n, n/time.Since(began).Seconds())
	for _, e := range r.seen() {
		if e, is := e.(agent.Ended); is && e.Reason != sup.ExitNormal {
			t.Errorf("/bin/true ended with %+v, want the reason %s", e, sup.ExitNormal)
		}
	}
}

func TestEarliestStopDeadlineApplies(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	for _, timeouts := range [][]time.Duration{{time.Hour, 50 * time.Millisecond}, {50 * time.Millisecond, time.Hour}, {50 * time.Millisecond, -1}} {
		up := filepath.Join(t.TempDir(), "up")
		s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", `trap '' TERM; echo on > $0; while :; do sleep 0.05; done`, up}})
		await.True(t, "the script is up", func() bool { _, err := os.Stat(up); return err == nil })
		for _, d := range timeouts {
			stopIn(r, d)(s)
		}
		if e := r.waitEnd(s); e.Reason != sup.ExitKilled || e.Detail != "did not stop within 50ms" {
			t.Errorf(`after stops with the timeouts %v, the command ended with %+v, want it killed with "did not stop within 50ms"`,
				timeouts, e)
		}
	}
}

func TestCommandsDoNotInheritPriority(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	out := filepath.Join(t.TempDir(), "nice")
	r.waitEnd(r.start(Program{Command: "/bin/sh", Args: []string{"-c", "cut -d ' ' -f 19 /proc/self/stat > $0", out}}))
	text, err := os.ReadFile(out)
	if own, _ := syscall.Getpriority(syscall.PRIO_PROCESS, 0); err != nil || string(text) != fmt.Sprintln(20-own) {
		t.Errorf("nice %q %v", text, err)
	}
}
