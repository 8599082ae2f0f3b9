//go:build linux

package cgroup

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/test/expect"
)

const thrashingCap = 300 * mib

// thrashingRig is a directory that imitates a full cgroup. Its processes are real.
type thrashingRig struct {
	*testing.T
	tree *Tree
	quit chan struct{}
}

func newThrashingRig(t *testing.T) thrashingRig {
	if inherited, _ := readNumber(os.DirFS("/proc"), "self/oom_score_adj"); inherited == unkillable {
		t.Skip("needs an oom_score_adj that lets the kernel kill the test's processes")
	}
	r := thrashingRig{t, &Tree{capped: t.TempDir(), log: hclog.NewNullLogger()}, make(chan struct{})}
	r.set("memory.stat", "")
	r.set("memory.high", "")
	r.set("memory.max", "")
	r.set("memory.current", strconv.Itoa(thrashingCap))
	return r
}

func (r thrashingRig) set(file, text string) {
	path := filepath.Join(r.tree.capped, file)
	expect.NoError(r, os.MkdirAll(filepath.Dir(path), 0o755))
	expect.NoError(r, os.WriteFile(path, []byte(text), 0o644))
}

// start runs a process that holds at least that many MiB, as the only one in a cgroup.
func (r thrashingRig) start(cgroup string, size int) *exec.Cmd {
	cmd := exec.Command("sh", "-c", `x=x; while [ ${#x} -lt $0 ]; do x=$x$x; done; echo; read -r _`, strconv.Itoa(size*mib))
	_, err := cmd.StdinPipe()
	expect.NoError(r, err)
	ready, err := cmd.StdoutPipe()
	expect.NoError(r, err)
	expect.NoError(r, cmd.Start())
	r.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	_, err = ready.Read(make([]byte, 1))
	expect.NoError(r, err)
	r.set(cgroup+"/cgroup.procs", strconv.Itoa(cmd.Process.Pid))
	r.set(cgroup+"/cgroup.threads", strconv.Itoa(cmd.Process.Pid))
	return cmd
}

// victims ends the thrashing, and returns the indexes of the processes that this has killed.
func (r thrashingRig) victims(processes ...*exec.Cmd) string {
	killed := r.tree.endThrashing(thrashingCap, memory{held: thrashingCap}, r.quit)
	var indexes []int
	for i, cmd := range processes {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
		if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL {
			indexes = append(indexes, i)
		}
	}
	if killed != (len(indexes) > 0) || killed != r.tree.HasJustKilled() {
		r.Errorf("processes %v died, but endThrashing says %t and HasJustKilled %t", indexes, killed, r.tree.HasJustKilled())
	}
	if high, _ := os.ReadFile(filepath.Join(r.tree.capped, "memory.high")); !strings.HasPrefix(string(high), "max") {
		r.Errorf("memory.high is left at %s", high)
	}
	return fmt.Sprint(indexes)
}

func TestThrashingCostsOnlyTheLargestProcess(t *testing.T) {
	for name, c := range map[string]struct{ file, text, want string }{
		"nothing can be swapped":      {"memory.swap.current", "0", "[2]"},
		"the command has a limit":     {"7-2/memory.oom.group", "1", "[1 2]"},
		"the kernel has swapped":      {"memory.current", strconv.Itoa(thrashingCap - capStep), "[]"},
		"the kernel is still writing": {"memory.swap.current", strconv.Itoa(capStep), "[]"},
		"the kernel has killed":       {"memory.events.local", "oom 1", "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newThrashingRig(t)
			r.set(c.file, c.text)
			if got := r.victims(r.start("shared-1", 0), r.start("7-2", 0), r.start("7-2/worker", 8), r.start("8-3", 0)); got != c.want {
				t.Errorf("processes %s were killed, want %s", got, c.want)
			}
		})
	}
}

func TestCommandWithALimitIsKilledThroughItsCgroup(t *testing.T) {
	r := newThrashingRig(t)
	r.start("7-2", 0)
	r.set("7-2/memory.oom.group", "1")
	r.set("7-2/cgroup.kill", "")
	if !r.tree.endThrashing(thrashingCap, memory{held: thrashingCap}, r.quit) {
		t.Error("endThrashing reports no kill")
	}
	if got, _ := readNumber(os.DirFS(r.tree.capped), "7-2/cgroup.kill"); got != 1 {
		t.Errorf("cgroup.kill is %d, want 1", got)
	}
}

func TestKillByTheKernelRestartsTheWaitForThrashing(t *testing.T) {
	var d thrashDetector
	m, now := memory{held: thrashingCap, stalled: unmeasured}, time.Unix(1e9, 0)
	for i, step := range []struct {
		ooms     int64
		thrashes bool
	}{{0, false}, {1, false}, {1, true}} {
		m.ooms, m.refaults, now = step.ooms, m.refaults+1e6, now.Add(thrashingFor)
		if got := d.isThrashing(m, thrashingCap, now); got != step.thrashes {
			t.Errorf("reading %d: got %t", i, got)
		}
	}
}

// A restart in place can interrupt reclaim. A memory.high that stayed would throttle the commands forever.
func TestNewGuardianResetsMemoryHigh(t *testing.T) {
	r := newThrashingRig(t)
	r.set(commandsDir+"/memory.high", "1")
	(&Tree{dir: r.tree.capped}).SetReserve(48 * mib)
	if got, _ := os.ReadFile(filepath.Join(r.tree.capped, commandsDir, "memory.high")); string(got) != "max" {
		t.Errorf("memory.high is %s, want max", got)
	}
}

func TestClosingNodeKillsNoThrashingProcess(t *testing.T) {
	r := newThrashingRig(t)
	close(r.quit)
	if got := r.victims(r.start("shared-1", 0)); got != "[]" {
		t.Errorf("processes %s were killed", got)
	}
}

// A cap below the commands' memory makes the kernel kill until they fit.
func TestCapStaysRaisedWhileTheVictimExits(t *testing.T) {
	r := newThrashingRig(t)
	r.victims(r.start("shared-1", 0))
	c := memoryCap{bytes: thrashingCap}
	for _, step := range []struct{ held, want int64 }{{thrashingCap + mib, thrashingCap + headroom}, {10 * mib, thrashingCap}} {
		r.tree.adjust(&c, memory{room: thrashingCap, held: step.held})
		if got, _ := readNumber(os.DirFS(r.tree.capped), "memory.max"); got != step.want {
			t.Errorf("the cap is %d while the commands hold %d, want %d", got, step.held, step.want)
		}
	}
}

func TestCapIsLoweredToJustAboveTheNeed(t *testing.T) {
	r := newThrashingRig(t)
	r.tree.writtenCap = 2 * thrashingCap
	const held = thrashingCap - headroom
	r.tree.adjust(&memoryCap{bytes: math.MaxInt64}, memory{room: held, need: held, held: held})
	if got, _ := readNumber(os.DirFS(r.tree.capped), "memory.max"); got != thrashingCap {
		t.Errorf("the cap is %d while the commands hold %d, want %d", got, held, thrashingCap)
	}
}

func TestVictimIsTheOneThatTheKernelWouldPick(t *testing.T) {
	for name, c := range map[string]struct {
		file, text string
		want       int
	}{
		"the largest":             {"1/oom_score_adj", "0", 2},
		"swap counts":             {"1/task/1/status", "VmRSS: 1024 kB\nVmSwap: 102400 kB", 1},
		"the main thread is gone": {"3/task/4/status", "VmRSS: 102400 kB", 3},
		"a preferred process":     {"1/oom_score_adj", "500", 1},
		"an exempt process":       {"2/oom_score_adj", "-1000", 1},
	} {
		proc := fstest.MapFS{
			"1/task/1/status": {Data: []byte("VmRSS: 1024 kB")},
			"2/task/2/status": {Data: []byte("VmRSS: 51200 kB")},
			"3/task/3/status": {Data: []byte("State: Z (zombie)")},
		}
		proc[c.file] = &fstest.MapFile{Data: []byte(c.text)}
		r := newThrashingRig(t)
		r.set("shared-1/cgroup.procs", "1\n2\n3\n")
		if v, _ := largestProcess(proc, r.tree.capped, thrashingCap); v.pid != c.want {
			t.Errorf("%s: got process %d, want %d", name, v.pid, c.want)
		}
	}
}
