//go:build linux

package guardian

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

func TestNotifySocketIsPathUntilExit(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	out := filepath.Join(r.dir, "path")
	script := `test -S "$NOTIFY_SOCKET" && printf %s "$NOTIFY_SOCKET" > ` + out
	e := r.waitEnd(r.start(Program{Command: "/bin/sh", Args: []string{"-c", script}, Ready: &sup.Ready{Notify: true}}))
	path, err := os.ReadFile(out)
	if err != nil {
		t.Fatalf("NOTIFY_SOCKET is not the path of a socket: %+v", e)
	}
	if _, err := os.Stat(string(path)); err == nil {
		t.Errorf("%s outlived its command", path)
	}
}

// Root lacks CAP_SYS_RESOURCE in most containers.
func TestOpenFileLimitThatCannotBeSetFailsStart(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	machine.NeedOtherUsers(t)
	runtime.LockOSThread() // the thread ends with the test, and the guardian inherits its bounding set
	if unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_SYS_RESOURCE, 0, 0, 0) != nil {
		t.Skip("needs root with CAP_SETPCAP")
	}
	traced := exec.Command("/bin/true")
	traced.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Credential: nobody()}
	if err := traced.Start(); err != nil {
		t.Skip("needs ptrace for a process of another user: ", err)
	}
	_ = unix.Waitid(unix.P_PID, traced.Process.Pid, new(unix.Siginfo), unix.WSTOPPED, nil) // or Wait would report the stop
	_ = traced.Process.Kill()
	_ = traced.Wait()
	r := newRig(t, func(c *Config) { c.Users = Users{"nobody"} })
	e := r.waitEnd(r.start(Program{Command: "/bin/true", Limits: &sup.Limits{OpenFiles: 100}}))
	switch {
	case !e.InitFailed:
		t.Errorf("the command ended with %+v, want a failed start", e)
	case !strings.Contains(e.Detail, "open_files") || !strings.Contains(e.Detail, "CAP_SYS_RESOURCE"):
		t.Errorf("the detail is %q, want it to name open_files and CAP_SYS_RESOURCE", e.Detail)
	}
	if e := r.waitEnd(r.start(Program{Command: "/bin/true"})); e.Reason != sup.ExitNormal {
		t.Errorf("the next command: %+v", e)
	}
}

func TestProcessOutsideLimitsIsReported(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	dir := machine.TempCgroup(t)
	r := newRig(t, func(c *Config) { inCgroup(c, dir) })
	r.confine = func(*sup.Limits, sup.Incarnation) (*cgroup.Group, error) {
		return r.cgroups.Create("limited", sup.Limits{})
	}
	p, ticks := ticker(r.dir, "tick")
	r.waitStarted(r.start(p))
	pid := waitTicks(t, ticks)
	for escaped, to := range []string{"limited-2", "guardian-1"} {
		procs := filepath.Join(dir, "supnode-"+r.nodeID, to, "cgroup.procs")
		if err := os.WriteFile(procs, []byte(strconv.Itoa(pid)), 0); err != nil {
			t.Fatal(err)
		}
		if got := r.Snapshot(); len(got) != 1 || got[0].Escaped != escaped {
			t.Errorf("in %s: got %+v, want %d escaped", to, got, escaped)
		}
	}
}

func TestSweepKillsOnlyProcessesOfExitedNodes(t *testing.T) {
	exited, running := startDaemonNode(t), startDaemonNode(t)
	exited.killBoth()
	// Hide the records of other tests' nodes.
	own := t.TempDir()
	for _, dir := range runrecord.Dirs() {
		for _, id := range []string{exited.nodeID, running.nodeID} {
			paths, _ := filepath.Glob(filepath.Join(dir, "*-"+id+".json"))
			for _, path := range paths {
				if err := exec.Command("mv", path, own).Run(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	defer func(dirs func() []string) { runrecord.Dirs = dirs }(runrecord.Dirs)
	runrecord.Dirs = func() []string { return []string{own} }

	switch killed, err := Sweep(t.Context()); {
	case killed == 0 || err != nil:
		t.Errorf("Sweep() = %d, %v; want at least one process killed and no error", killed, err)
	case alive(exited.pid):
		t.Error("the exited node's process is alive after Sweep, want it dead")
	case !alive(running.pid):
		t.Error("the running node's process is dead after Sweep, want it alive")
	}
}

// On Debian 12, "su -" clears the environment, resets the limits and leaves the cgroup.
func TestLeftoverWithOnlyItsTimerSlackIsKilled(t *testing.T) {
	probe := exec.Command("sh", "-c", "cat /proc/$PPID/timerslack_ns && command -v prlimit")
	if probe.Run() != nil {
		t.Skip("needs prlimit and CAP_SYS_NICE")
	}
	su := []string{"env", "-u", envNodeID, "prlimit", "--locks=1000"}
	exited, running := startDaemonNode(t, su...), startDaemonNode(t, su...)
	exited.killBoth()
	_, err := KillLeftovers(t.Context(), exited.nodeID)
	exitedAlive, runningAlive := alive(exited.pid), alive(running.pid)
	if err != nil {
		t.Errorf("KillLeftovers returned %v, want no error", err)
	}
	if exitedAlive || !runningAlive {
		t.Errorf("the exited node's process is alive: %t, the running node's: %t; want false and true",
			exitedAlive, runningAlive)
		_ = unix.Kill(exited.pid, unix.SIGKILL)
	}
}

// tickingNode is a node process with one command, of which pid is a detached process.
type tickingNode struct {
	*nodeProcess
	pid int
}

func startDaemonNode(t *testing.T, wrapper ...string) tickingNode {
	p, ticks := ticker(t.TempDir(), "daemon")
	words := slices.Concat(wrapper, []string{p.Command}, p.Args)
	p.Command, p.Args = words[0], words[1:]
	return tickingNode{startNodeProcess(t, nodeConfig{Programs: []Program{p}}), waitTicks(t, ticks)}
}
