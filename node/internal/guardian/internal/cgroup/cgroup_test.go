//go:build linux

package cgroup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// Before systemd 251 only root could read the delegation attribute. Other users check ownership.
func TestDelegationIsDetectedWithoutRoot(t *testing.T) {
	machine.NeedOtherUsers(t)
	user := &syscall.Credential{Uid: 65534, Gid: 65534}
	dir, err := os.MkdirTemp("", "supnode-cgroup") // unlike t.TempDir, any user can reach it
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	theirs, roots := filepath.Join(dir, "theirs.service"), filepath.Join(dir, "roots.service")
	within := filepath.Join(theirs, "app.service") // a user unit, for which systemctl must be asked
	for _, d := range []string{theirs, roots, within} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range []string{theirs, within} {
		if err := os.Chown(d, int(user.Uid), int(user.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	systemctl := filepath.Join(dir, "systemctl")
	for _, c := range []struct {
		dir, says string
		delegated bool
	}{{theirs, "no", true}, {roots, "yes", false}, {within, "no", false}, {within, "yes", true}} {
		script := `#!/bin/sh
[ "$*" = "--user show --property=Delegate -- app.service" ] && echo Delegate=` + c.says
		if err := os.WriteFile(systemctl, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		ask := exec.Command("/proc/self/exe")
		ask.Env = []string{"DELEGATED=" + c.dir, "PATH=" + dir + ":/bin:/usr/bin"}
		ask.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		if out, err := ask.Output(); string(out) != fmt.Sprint(c.delegated) {
			t.Errorf("%s, systemd says %s: %s %v", c.dir, c.says, out, err)
		}
	}
}

// Cgroups left by a killed node are emptied and removed.
func TestLeftoverCgroupsAreCleared(t *testing.T) {
	dir := machine.TempCgroup(t)
	node := uuid.NewV4().String()
	left := filepath.Join(dir, "supnode-"+node, "7-1", "nested", "twice")
	if err := os.MkdirAll(left, 0o755); err != nil {
		t.Fatal(err)
	}
	c := exec.Command("/bin/sleep", "1000")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	if err := write(left, "cgroup.procs", fmt.Sprint(c.Process.Pid)); err != nil {
		t.Fatal(err)
	}
	g := Open(dir, node, hclog.NewNullLogger())
	if all, _ := filepath.Glob(g.dir + "/*/cgroup.procs"); g.dir == "" || len(all) > 0 {
		t.Errorf("%+v, left %v", g, all)
	}
	select {
	case err := <-ended:
		if err == nil || err.Error() != "signal: killed" {
			t.Errorf(`after Open, the leftover process ended with %v, want "signal: killed"`, err)
		}
	case <-time.After(await.Timeout):
		t.Error("the leftover process survived")
		c.Process.Kill()
		<-ended
	}
	g.Close()
}

func TestMissingControllerIsRefused(t *testing.T) {
	g := &Tree{dir: t.TempDir(), controllers: []string{"pids"}, log: hclog.NewNullLogger()}
	if _, err := g.ForCommand(&sup.Limits{PIDs: 5, CPUs: 1}, sup.Incarnation{}); err == nil || !strings.Contains(err.Error(), "no controller cpu") {
		t.Errorf(`ForCommand with a CPU limit returned %v, want an error that contains "no controller cpu"`, err)
	}
}

// A directory of regular files stands in for the cgroup.
func TestLimitFileValues(t *testing.T) {
	dir := t.TempDir()
	for file, text := range map[string]string{"memory.max": "", "memory.oom.group": "", "cpu.max": "", "pids.max": "", "memory.events": "low 0\noom 1\noom_kill 2\n", "pids.events": "max 0\n"} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := &Group{dir: dir, limits: sup.Limits{Memory: 256 << 20, CPUs: 0.5, PIDs: 100}, log: hclog.NewNullLogger()}
	if err := c.limit(); err != nil { // without memory.swap.max: the kernel has no swap
		t.Fatal(err)
	}
	for file, want := range map[string]string{"memory.max": "268435456", "memory.oom.group": "1", "cpu.max": "50000 100000", "pids.max": "100"} {
		if text, _ := os.ReadFile(filepath.Join(dir, file)); string(text) != want {
			t.Errorf("%s contains %q, want %q", file, text, want)
		}
	}
	if note := c.note(); note != "killed by the kernel: it used more memory than its limit of 256MiB" {
		t.Errorf("note() = %q after an OOM kill, want it to name the kill and the limit of 256MiB", note)
	}
	c.limits.Memory = 0
	if err := os.WriteFile(filepath.Join(dir, "pids.events"), []byte("max 3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if note := c.note(); note != "reached its limit of 100 processes" {
		t.Errorf(`note() = %q, want "reached its limit of 100 processes"`, note)
	}
	if err := os.Remove(filepath.Join(dir, "pids.max")); err != nil {
		t.Fatal(err)
	}
	if err := c.limit(); err == nil {
		t.Error("limit succeeded without pids.max")
	}
}

// With DELEGATED set, the test binary reports whether that directory is delegated to its user.
func TestMain(m *testing.M) {
	if dir := os.Getenv("DELEGATED"); dir != "" {
		fmt.Print(delegated(dir))
		return
	}
	m.Run()
}

// asNobody calls f on a thread whose file access is that of an unprivileged user.
func asNobody(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread and its fsuid are discarded
		_, _ = unix.SetfsuidRetUid(65534)
		f()
	}()
	<-done
}

// Each script runs in the group's directory and places the process $1.
func TestEndRemovesWhatCommandsCreate(t *testing.T) {
	machine.NeedOtherUsers(t)
	for name, script := range map[string]string{
		"nested":               `mkdir -p a/b/c d; echo $1 > a/b/cgroup.procs`,
		"threaded":             `mkdir -p a/b; echo threaded > a/cgroup.type; echo $1 > cgroup.procs; echo $1 > a/cgroup.threads`,
		"frozen":               `mkdir a; echo $1 > a/cgroup.procs; echo 1 > a/cgroup.freeze; echo 1 > cgroup.freeze`,
		"no access":            `mkdir -p a/b; echo $1 > a/b/cgroup.procs; chmod -R 0 .`,
		"no cgroup.kill":       `mkdir -p a/b; echo threaded > cgroup.type; echo threaded > a/cgroup.type; echo $1 > a/cgroup.procs; chmod -R 0 a`,
		"longer than PATH_MAX": `echo $1 > cgroup.procs; mkdir -p $(for i in $(seq 30); do printf %0200d/ 0; done)`,
	} {
		t.Run(name, func(t *testing.T) {
			var logged strings.Builder
			g := &Tree{dir: machine.TempCgroup(t), log: hclog.New(&hclog.LoggerOptions{Output: &logged})}
			c, err := g.Create("command", sup.Limits{})
			sleep := exec.Command("sleep", "1000")
			if err = errors.Join(err, sleep.Start()); err != nil {
				t.Fatal(err)
			}
			defer sleep.Wait()
			defer sleep.Process.Kill()
			setup := exec.Command("sh", "-ec", script+"; chown -R 65534 ..", "sh", fmt.Sprint(sleep.Process.Pid))
			setup.Dir = c.dir
			if out, err := setup.CombinedOutput(); err != nil {
				t.Fatalf("the script that prepares the cgroup failed: %v; output: %s", err, out)
			}
			ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
			defer cancel()
			asNobody(func() { c.End(ctx.Done()) })
			if _, err := os.Stat(c.dir); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the cgroup remains: %s", &logged)
			}
		})
	}
}

// Another user's cgroups cannot be removed. They are logged, and their names are not reused.
func TestForeignCgroupIsSkipped(t *testing.T) {
	machine.NeedOtherUsers(t)
	dir := machine.TempCgroup(t)
	tree := filepath.Join(dir, treeName("n"))
	if err := errors.Join(os.MkdirAll(tree+"/guardian-1/a", 0o755), os.Chown(tree, 65534, -1), os.Chown(dir, 65534, -1)); err != nil {
		t.Fatal(err)
	}
	asNobody(func() {
		var logged strings.Builder
		g := &Tree{dir: tree, log: hclog.New(&hclog.LoggerOptions{Output: &logged})}
		g.root().End(nil)
		c, err := g.Create("guardian", sup.Limits{})
		c.Remove()
		if err != nil || !strings.Contains(logged.String(), "cannot remove cgroup") {
			t.Errorf("%v; logged: %s", err, &logged)
		}
	})
}

// A directory of regular files stands in for a cgroup whose processes do not die.
func TestSlowKillIsLogged(t *testing.T) {
	defer func(d time.Duration) { warnAfter = d }(warnAfter)
	warnAfter = 0
	logs, output := io.Pipe()
	c := &Group{dir: t.TempDir(), log: hclog.New(&hclog.LoggerOptions{Output: output})}
	if err := os.WriteFile(c.dir+"/cgroup.events", []byte("populated 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	go func() {
		c.Kill(ctx.Done())
		output.Close()
	}()
	line, _ := bufio.NewReader(logs).ReadString('\n')
	cancel()
	if rest, _ := io.ReadAll(logs); !strings.Contains(line, "have not exited") || len(rest) > 0 {
		t.Errorf("logged %q, then %q", line, rest)
	}
}
