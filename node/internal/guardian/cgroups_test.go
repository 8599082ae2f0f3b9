//go:build linux

package guardian

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

func inCgroup(c *Config, dir string) { c.Cgroup = dir }

// A command and its probes start in their own cgroup, which is removed after the exit.
func TestCommandGetsOwnCgroup(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	dir := machine.TempCgroup(t)
	r := newRig(t, func(c *Config) { inCgroup(c, dir) })
	groups := func() []string {
		found, _ := filepath.Glob(filepath.Join(dir, "*", "*", "cgroup.procs"))
		return found
	}
	r.confine = func(_ *sup.Limits, inc sup.Incarnation) (*cgroup.Group, error) {
		return r.cgroups.Create(fmt.Sprint(inc.Token()), sup.Limits{})
	}
	out, probed := filepath.Join(r.dir, "out"), filepath.Join(r.dir, "probed")
	p := Program{Command: "/bin/sh", Args: []string{"-c", `cat /proc/self/cgroup > $0; setsid sleep 1000 & sleep 1000`, out},
		Liveness: fastProbe("/bin/sh", "-c", "cat /proc/self/cgroup > "+probed)}
	s := r.start(p)
	where := fmt.Sprintf("/%s/supnode-%s/%d-2\n", filepath.Base(dir), r.nodeID, s.Inc.Token())
	for _, file := range []string{out, probed} {
		await.True(t, "the process is in the command's cgroup", func() bool { text, _ := os.ReadFile(file); return strings.Contains(string(text), where) })
	}
	r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
	if e := r.waitEnd(s); e.Reason != sup.ExitKilled {
		t.Errorf("the killed command ended with %+v, want the reason %s", e, sup.ExitKilled)
	}
	await.True(t, "only the guardian's cgroup is left", func() bool { return len(groups()) == 1 })
	missing := r.start(Program{Command: "/bin/sh", Dir: "/", Args: []string{"-c", "exit 3"}})
	if e := r.waitEnd(missing); e.Detail != "exit status 3" {
		t.Errorf(`the command ended with %+v, want the detail "exit status 3"`, e)
	}
	again := r.start(p)
	r.waitStarted(again)
	guardian, err := os.FindProcess(r.guardianPID(0))
	switch {
	case err != nil:
		t.Fatalf("cannot find the guardian: %v", err)
	case guardian.Kill() != nil:
		t.Fatalf("cannot kill the guardian, process %d", guardian.Pid)
	}
	if e := r.waitEnd(again); e.Detail != "guardian lost" {
		t.Errorf(`the command of the killed guardian ended with %+v, want the detail "guardian lost"`, e)
	}
	await.True(t, "the cgroup is removed", func() bool { return len(groups()) <= 1 })
}

// A command without limits runs in the guardian's cgroup, which identifies its node.
func TestCommandsRunInNodeCgroup(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	dir := machine.TempCgroup(t)
	r := newRig(t, func(c *Config) { inCgroup(c, dir) })
	daemon, file := ticker(r.dir, "daemon", "BARE")
	s := r.start(daemon)
	pid := waitTicks(t, file)
	if path := cgroup.OfProcess(pid, []string{r.nodeID}); !strings.HasSuffix(path, "/supnode-"+r.nodeID+"/guardian-1") {
		t.Errorf("daemon is in cgroup %s, want the guardian's", path)
	}
	if !startedByAny(pid, []string{r.nodeID}) || cgroup.OfProcess(pid, []string{uuid.NewV4().String()}) != "" {
		t.Error("the cgroup does not identify the daemon's node")
	}
	g := r.guardianPID(0)
	_ = unix.Kill(g, unix.SIGKILL)
	if e := r.waitEnd(s); e.Detail != "guardian lost" || alive(pid) {
		t.Errorf("%+v, alive %v", e, alive(pid))
	}
	r.guardianPID(g)
}

// Limits that cannot be enforced are rejected with an explanation.
func TestUnenforceableLimits(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	limits := &sup.Limits{Memory: 1 << 28, CPUs: 0.5, PIDs: 100}
	for where, want := range map[string]string{
		"off":       "cannot enforce limits on this node: exec.cgroup is off",
		t.TempDir(): "is not a cgroup v2 directory",
	} {
		t.Run(want, func(t *testing.T) {
			r := newRig(t, func(c *Config) { inCgroup(c, where) })
			s := r.start(Program{Command: "/bin/true", Limits: limits})
			switch e := r.waitEnd(s); {
			case !e.InitFailed || e.Reason != sup.ExitError:
				t.Errorf("with the cgroup %s, the command ended with %+v, want a failed start with an error", where, e)
			case !strings.Contains(e.Detail, want):
				t.Errorf("with the cgroup %s, the detail is %q, want it to contain %q", where, e.Detail, want)
			}
			for _, none := range []*sup.Limits{nil, {}} {
				if e := r.waitEnd(r.start(Program{Command: "/bin/true", Limits: none})); e.Reason != sup.ExitNormal {
					t.Errorf("without limits: %+v", e)
				}
			}
		})
	}
}

// Each subtest needs its controller to be available.
func TestLimitsAreEnforced(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	dir := machine.TempCgroup(t)
	r := newRig(t, func(c *Config) { inCgroup(c, dir) })
	used := filepath.Join(r.dir, "used")
	for _, c := range []struct {
		controller string
		limits     sup.Limits
		script     string
		check      func(agent.Ended) bool
	}{
		{"memory", sup.Limits{Memory: 32 << 20}, `sleep 1000 & tail /dev/zero; sleep 1000`, func(e agent.Ended) bool {
			return e.Reason == sup.ExitError && strings.HasPrefix(e.Detail, "killed by the kernel: it used more memory than its limit of 32MiB (signal: killed")
		}},
		{"pids", sup.Limits{PIDs: 3}, `sleep 1 & sleep 1 & sleep 1 & sleep 1 & exit 3`, func(e agent.Ended) bool {
			return e.Reason == sup.ExitError && e.ExitStatus != 0 && strings.HasPrefix(e.Detail, "reached its limit of 3 processes")
		}},
		{"cpu", sup.Limits{CPUs: 0.1}, `end=$(($(date +%s)+3)); while [ $(date +%s) -lt $end ]; do :; done; times > $0`, func(e agent.Ended) bool {
			text, err := os.ReadFile(used)
			var seconds float64
			for _, field := range strings.Fields(string(text)) { // of the shell and its children, user and system
				d, failed := time.ParseDuration(field)
				seconds, err = seconds+d.Seconds(), errors.Join(err, failed)
			}
			t.Logf("%.2f s of processor time in 2 s or more", seconds)
			return e.Reason == sup.ExitNormal && err == nil && seconds > 0 && seconds < 1.5
		}},
	} {
		t.Run(c.controller, func(t *testing.T) {
			if text, _ := os.ReadFile(dir + "/cgroup.controllers"); !slices.Contains(strings.Fields(string(text)), c.controller) {
				t.Skipf("skipped: cgroup v2 has no controller %s on this machine", c.controller)
			}
			began := time.Now()
			p := Program{Command: "/bin/sh", Args: []string{"-c", c.script, used}, Limits: &c.limits}
			if e := r.waitEnd(r.start(p)); !c.check(e) {
				t.Errorf("%+v after %v", e, time.Since(began))
			}
		})
	}
}

// confinedRig gives every command its own cgroup, and returns a script that changes to its directory.
func confinedRig(t *testing.T) (r *rig, dir, enter string) {
	dir = machine.TempCgroup(t)
	r = newRig(t, func(c *Config) { inCgroup(c, dir) })
	r.confine = func(*sup.Limits, sup.Incarnation) (*cgroup.Group, error) {
		return r.cgroups.Create("own", sup.Limits{})
	}
	return r, dir, "set -e; cd " + filepath.Dir(dir) + "$(sed -n s/^0:://p /proc/self/cgroup); "
}

func TestCommandMayCreateCgroups(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, dir, enter := confinedRig(t)
	s := r.shell(enter + `mkdir -p a/b; setsid sleep 1000 & echo $! > a/b/cgroup.procs; echo 1 > a/cgroup.freeze; exit 7`)
	if e := r.waitEnd(s); e.Detail != "exit status 7" {
		t.Errorf(`the command that created cgroups ended with %+v, want the detail "exit status 7"`, e)
	}
	await.True(t, "its cgroups are removed", func() bool { left, _ := filepath.Glob(dir + "/*/own-*"); return len(left) == 0 })
	if err := os.MkdirAll(filepath.Join(dir, "supnode-"+r.nodeID, "guardian-1", "a", "b"), 0o755); err != nil {
		t.Fatal(err)
	}
	r.Close()
	if left, _ := filepath.Glob(dir + "/supnode-*"); len(left) > 0 {
		t.Errorf("left after Close: %v", left)
	}
}

// A fork into a frozen cgroup, such as that of a command's probe, would block the guardian.
func TestNothingStartsInFrozenCgroup(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, dir, _ := confinedRig(t)
	r.confine = func(*sup.Limits, sup.Incarnation) (*cgroup.Group, error) {
		c, err := r.cgroups.Create("frozen", sup.Limits{})
		freeze := filepath.Join(dir, "supnode-"+r.nodeID, "frozen-2", "cgroup.freeze")
		return c, errors.Join(err, os.WriteFile(freeze, []byte("1"), 0))
	}
	if e := r.waitEnd(r.shell("true")); !strings.Contains(e.Detail, "cgroup is frozen") {
		t.Errorf(`the command ended with %+v, want a detail that contains "cgroup is frozen"`, e)
	}
}
