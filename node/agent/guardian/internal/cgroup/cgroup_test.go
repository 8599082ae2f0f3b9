//go:build linux

package cgroup

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// Before systemd 251 only root could read the delegation attribute. Other users check ownership.
func TestDelegationIsDetectedWithoutRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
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
	node := uuid.NewString()
	left := filepath.Join(dir, "supnode-"+node, "7-1")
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
	if g.dir == "" || len(g.all()) > 0 {
		t.Errorf("%+v, left %v", g, g.all())
	}
	select {
	case err := <-ended:
		if err == nil || err.Error() != "signal: killed" {
			t.Error(err)
		}
	case <-time.After(await.Patience):
		t.Error("the leftover process survived")
		c.Process.Kill()
		<-ended
	}
	g.Close()
}

func TestMissingControllerIsRefused(t *testing.T) {
	g := &Tree{dir: t.TempDir(), controllers: []string{"pids"}, log: hclog.NewNullLogger()}
	if _, err := g.ForCommand(&sup.Limits{PIDs: 5, CPUs: 1}, sup.Incarnation{}); err == nil || !strings.Contains(err.Error(), "no controller cpu") {
		t.Error(err)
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
			t.Errorf("%s: %q", file, text)
		}
	}
	if note := c.note(); note != "killed by the kernel: it used more memory than its limit of 256MiB" {
		t.Error(note)
	}
	c.limits.Memory = 0
	if err := os.WriteFile(filepath.Join(dir, "pids.events"), []byte("max 3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if note := c.note(); note != "reached its limit of 100 processes" {
		t.Error(note)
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
