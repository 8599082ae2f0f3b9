//go:build linux

package guardian

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// ticking reports whether a ticker for one of the files is running in any PID namespace.
func ticking(files ...string) bool {
	for _, pid := range proc.PIDs() {
		env, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		if err != nil || !bytes.Contains(env, []byte("ROLE=tick")) {
			continue
		}
		for _, f := range files {
			if bytes.Contains(env, []byte(f)) {
				return true
			}
		}
	}
	return false
}

func TestPIDNamespaceKillsAllWithGuardian(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	machine.NeedPIDNamespace(t)
	dir := t.TempDir()
	one, file := ticker(dir, "tick")
	daemon, daemonFile := ticker(dir, "daemon")
	bare, bareFile := ticker(dir, "daemon", "BARE")
	files := []string{file, daemonFile, bareFile}
	for _, c := range []struct {
		name string
		kill func(*nodeProcess)
	}{
		{"supnode", func(l *nodeProcess) { l.kill() }},
		{"both at once", func(l *nodeProcess) {
			_ = syscall.Kill(l.guardian, syscall.SIGKILL)
			l.kill()
		}},
		{"supnode, then a stopped guardian", func(l *nodeProcess) {
			_ = syscall.Kill(l.guardian, syscall.SIGSTOP)
			l.kill()
			_ = syscall.Kill(l.guardian, syscall.SIGKILL)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := startNodeProcess(t, nodeConfig{Dir: dir, Isolation: PIDNamespace, Programs: []Program{one, daemon, bare}})
			for _, f := range files {
				waitTicks(t, f)
			}
			c.kill(l)
			await.True(t, "the lock is free", func() bool { return lockGone(dir+"/guardian.lock", 0) == nil })
			if c.name == "supnode" && ticking(files...) {
				t.Error("a command outlives the guardian's hold on its lock")
			}
			await.True(t, "nothing ticks", func() bool { return !ticking(files...) })
			for _, f := range files {
				_ = os.Remove(f)
			}
		})
	}
}

func TestPIDNamespaceIsOtherwiseLikeGroup(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	before, _ := os.ReadFile("/proc/self/mounts")
	machine.NeedPIDNamespace(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	r := newRig(t, func(c *Config) {
		c.Isolation = PIDNamespace
		c.Listener = listener.(*net.TCPListener)
	})
	if e := r.waitEnd(r.shell("test $$ -lt 100 -a -d /proc/$$ && exit 3")); e.Detail != "exit status 3" {
		t.Errorf("a command does not see its own pids and /proc: %+v", e)
	}
	daemon, file := ticker(r.dir, "daemon")
	bare, bareFile := ticker(r.dir, "daemon", "BARE")
	other := r.shell("exec sleep 1000")
	for _, p := range []Program{daemon, bare} {
		s := r.start(p)
		f := file
		if p.Env["BARE"] != "" {
			f = bareFile
		}
		waitTicks(t, f)
		r.Stop(agent.Stop{Key: s.Key, Inc: s.Inc, Timeout: 0})
		if e := r.waitEnd(s); e.Reason != sup.ExitKilled || ticking(f) {
			t.Errorf("%+v, ticking %v", e, ticking(f))
		}
	}
	for range 20 {
		r.waitStarted(r.shell("setsid sh -c 'sleep 1000 & sleep 1000' & exec sleep 1000"))
	}
	deadline := r.lease(20 * time.Millisecond)
	if e := r.waitEnd(other); e.Detail != leaseOver {
		t.Errorf("at the deadline, the command ended with %+v, want the detail %q", e, leaseOver)
	}
	await.True(t, "all processes are dead", func() bool { return len(leftovers(r.nodeID)) == 0 })
	await.True(t, "all exits are reported", func() bool { return r.count(agent.Ended{}) == int(r.index) }) // A4
	t.Logf("all gone at most %v after the deadline", time.Duration(boottime.Now()-deadline))

	r.session.Seq++
	r.lease(time.Hour)
	s := r.start(daemon)
	r.waitStarted(s)
	g := r.guardianPID(0)
	_ = syscall.Kill(g, syscall.SIGKILL)
	switch e := r.waitEnd(s); {
	case e.Detail != "guardian lost":
		t.Errorf(`the command of the killed guardian ended with %+v, want the detail "guardian lost"`, e)
	case ticking(file):
		t.Error("the daemon still ticks after its guardian was killed, want it dead")
	}
	r.guardianPID(g)
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil || strings.Count(string(mounts), " /proc proc ") != strings.Count(string(before), " /proc proc ") {
		t.Errorf("mounts of this process: %s %v", mounts, err)
	}
	listener.Close()
	r.Close()
	if _, err := net.Dial("tcp", listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after Close: %v", err)
	}
}

// Mounts made on the host after the guardian started propagate to commands.
func TestPIDNamespaceSeesLaterMounts(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	machine.NeedPIDNamespace(t)
	dir := t.TempDir()
	late := filepath.Join(dir, "late")
	if err := os.Mkdir(late, 0o755); err != nil {
		t.Fatal(err)
	}
	l := startNodeProcess(t, nodeConfig{Dir: dir, Isolation: PIDNamespace, Shared: true, Programs: []Program{
		{Command: "/bin/sh", Args: []string{"-c", `echo up > $0/up; until grep -q " $0/late " /proc/self/mounts; do sleep 0.01; done; exit 3`, dir}}}})
	await.True(t, "the command runs", func() bool { _, err := os.Stat(dir + "/up"); return err == nil })
	mount := exec.Command("nsenter", "--mount=/proc/"+fmt.Sprint(l.process.Process.Pid)+"/ns/mnt", "mount", "-t", "tmpfs", "late", late)
	if out, err := mount.CombinedOutput(); err != nil {
		t.Fatalf("cannot mount a tmpfs in the node's namespace: %v; output: %s", err, out)
	}
	await.True(t, "the command sees the mount", func() bool { return l.countEvents("exit status 3") == 1 })
}

func TestIsolationErrors(t *testing.T) {
	if err := Isolation("jail").check(); err == nil || !strings.Contains(err.Error(), "group or pid_namespace") {
		t.Errorf(`checking the isolation "jail" returned %v, want an error that contains "group or pid_namespace"`, err)
	}
}
