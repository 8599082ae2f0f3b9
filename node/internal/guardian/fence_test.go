//go:build linux

package guardian

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// late is how long commands may outlive a deadline: δ = TTL/12 with the default 3 s lease. Only an idle machine
// keeps that bound. A busy one must still kill them well before the runner would replace the guardian.
const (
	late         = 250 * time.Millisecond
	lateWhenBusy = 3 * time.Second
)

func TestA3EverythingDiesAtDeadline(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	allowed := machine.Bound(late, lateWhenBusy)
	r := newRig(t)
	var spawns []agent.Spawn
	for range 100 {
		spawns = append(spawns, r.shell("sleep 1000 & exec sleep 1000"))
	}
	daemon, file := ticker(r.dir, "daemon")
	bare, bareFile := ticker(r.dir, "daemon", "BARE")
	spawns = append(spawns, r.start(daemon), r.start(bare))
	r.waitStarted(spawns...)
	waitTicks(t, file)
	pid := waitTicks(t, bareFile)
	deadline := r.lease(100 * time.Millisecond)
	await.True(t, "all processes are dead", func() bool { return len(leftovers(r.nodeID)) == 0 && !alive(pid) })
	t.Logf("%d commands gone at most %v after the deadline", len(spawns), time.Duration(boottime.Now()-deadline))
	for _, f := range []string{file, bareFile} {
		_, last, _ := ticks(f)
		t.Logf("a daemon's last tick: %v after the deadline", time.Duration(last-deadline))
		if last > deadline+int64(allowed) {
			t.Errorf("a daemon ticks %v after the deadline", time.Duration(last-deadline))
		}
	}
	for _, s := range spawns {
		if e := r.waitEnd(s); e.Reason != sup.ExitKilled || e.Detail != leaseOver {
			t.Errorf("at the deadline, the command ended with %+v, want it killed with the detail %q", e, leaseOver)
		}
	}
	lapses := 0
	for _, e := range r.seen() {
		if e, is := e.(agent.GuardianLapsed); is {
			lapses++
			if e.Session != r.session {
				t.Errorf("the lapse names the session %v, want %v", e.Session, r.session)
			}
		}
	}
	if lapses != 1 {
		t.Errorf("%d lapses reported, want 1", lapses)
	}
	t.Run("a lapse is final", func(t *testing.T) {
		r.lease(time.Hour)
		s := r.shell("exec sleep 1000")
		if e := r.waitEnd(s); e.Reason != sup.ExitKilled || r.started(s) {
			t.Errorf("a spawn after the lapse ended with %+v (started: %t), want it killed without a start",
				e, r.started(s))
		}
	})
	t.Run("a new session can start commands", func(t *testing.T) {
		r.session.Seq++
		r.lease(time.Hour)
		s := r.shell("exec sleep 1000")
		r.waitStarted(s)
		if r.count(agent.GuardianLapsed{}) != 1 {
			t.Error("the previous session's lapse was reported again")
		}
	})
	t.Run("a spawn of the previous session is refused", func(t *testing.T) {
		former := spawnOf(sup.Session{Gen: 1, Seq: 1}, "former", 10_000, Program{Command: "/bin/sleep", Args: []string{"1000"}})
		r.Spawn(former)
		if e := r.waitEnd(former); e.Reason != sup.ExitKilled || r.started(former) {
			t.Errorf("the spawn ended with %+v (started: %t), want it killed without a start", e, r.started(former))
		}
	})
}

func TestA6RenewalAfterTimerExpiryLapses(t *testing.T) {
	r := newRig(t)
	s := r.shell("exec sleep 1000")
	r.waitStarted(s)
	// The stopped guardian misses the expiry, which the renewal then erases.
	g := r.guardianPID(0)
	if err := syscall.Kill(g, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	r.lease(time.Millisecond)
	await.True(t, "the timer fires", func() bool { return !boottime.TimerPending(r.timer) })
	r.lease(time.Hour)
	await.True(t, "the lapse is reported", func() bool { return r.count(agent.GuardianLapsed{}) == 1 })
	_ = syscall.Kill(g, syscall.SIGCONT)
	if e := r.waitEnd(s); e.Reason != sup.ExitKilled {
		t.Errorf("after the late renewal, the command ended with %+v, want the reason %s", e, sup.ExitKilled)
	}
}

func TestRenewalsKeepCommandsAlive(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	p, file := ticker(r.dir, "tick")
	s := r.start(p)
	waitTicks(t, file)
	const term = 2 * time.Second
	end := boottime.Now() + 5*int64(term)/2
	await.True(t, "many renewals", func() bool {
		r.lease(term)
		return boottime.Now() > end
	})
	if _, ended := r.endOf(s); ended || r.count(agent.GuardianLapsed{}) != 0 {
		t.Errorf("events: %v", r.seen())
	}
}

func TestFenceKillsEverythingAtOnce(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	p, file := ticker(r.dir, "daemon")
	s := r.start(p)
	pid := waitTicks(t, file)
	r.Fence()
	if e := r.waitEnd(s); e.Reason != sup.ExitKilled {
		t.Errorf("after Fence, the command ended with %+v, want the reason %s", e, sup.ExitKilled)
	}
	if alive(pid) || r.count(agent.GuardianLapsed{}) != 0 {
		t.Errorf("alive %v, events: %v", alive(pid), r.seen())
	}
	for range 20 { // the fence races with the spawn
		r.session.Seq++
		r.lease(time.Hour)
		a := r.shell("exec sleep 1000")
		r.Fence()
		r.waitEnd(a)
	}
}

func TestA3SecondFenceBacksUpGuardian(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	p, file := ticker(r.dir, "daemon")
	s := r.start(p)
	pid := waitTicks(t, file)
	g := r.guardianPID(0)
	_ = syscall.Kill(g, syscall.SIGSTOP)
	r.fence = 500 * time.Millisecond
	deadline := r.lease(50 * time.Millisecond)
	r.waitEnd(s)
	took := time.Duration(boottime.Now() - deadline)
	if alive(pid) || took < 250*time.Millisecond {
		t.Errorf("alive %v, %v after the deadline; want at least F/2 = 250ms", alive(pid), took)
	}
	r.guardianPID(g)
	r.session.Seq++
	r.lease(time.Hour)
	r.waitStarted(r.shell("exec sleep 1000"))
}

// suspendGuardian stops the guardian, and returns its PID once all its threads have stopped.
func (r *rig) suspendGuardian() int {
	g := r.guardianPID(0)
	must(0, syscall.Kill(g, syscall.SIGSTOP))
	await.True(r.t, "all threads of the guardian have stopped", func() bool {
		var info unix.Siginfo
		return unix.Waitid(unix.P_PID, g, &info, unix.WSTOPPED|unix.WNOHANG|unix.WNOWAIT, nil) == nil && info.Signo != 0
	})
	return g
}

// Killing the guardian would also kill the keep commands.
func TestA3GuardianGetsTimeAfterLongPause(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	daemon, file := ticker(r.dir, "daemon")
	s := r.start(daemon)
	waitTicks(t, file)
	r.suspendGuardian()
	r.fence = 80 * time.Millisecond
	resumed := time.Now()
	r.lease(-time.Second)
	r.waitEnd(s)
	if took := time.Since(resumed); took < 125*time.Millisecond {
		t.Errorf("the guardian was killed %v after the pause; want at least 125ms", took)
	}
}

func TestA3LateGuardianIsSparedIfAllProcessesAreKilled(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	log := must(os.Create(t.TempDir() + "/log"))
	t.Cleanup(func() { log.Close() })
	r := newRig(t, func(c *Config) { c.Logger = hclog.New(&hclog.LoggerOptions{Output: log}) })
	fenced := r.startLauncher(launcherOf(launcher, slowWorker), false)
	kept := r.startLauncher(launcherOf("setsid sleep 1000 & "+launcher, slowWorker), true)
	g := r.suspendGuardian()
	if r.VerifyFence() {
		t.Fatal("the fence is verified while a command runs")
	}
	r.lease(-time.Second)
	await.True(t, "the second fence has taken both steps", func() bool {
		r.Runner.mu.Lock()
		defer r.Runner.mu.Unlock()
		return r.alarmAt == 0
	})
	await.True(t, "the fence is verified", r.VerifyFence)
	if text := string(must(os.ReadFile(log.Name()))); !strings.Contains(text, "registers again once its guardian has confirmed") {
		t.Errorf("the log does not say what the node waits for:\n%s", text)
	}
	must(0, syscall.Kill(g, syscall.SIGCONT))
	r.waitEnd(fenced.spawn)
	switch {
	case !alive(g):
		t.Error("the guardian is dead after the fence, want it alive")
	case !alive(kept.worker):
		t.Error("the worker of the keep command is dead after the fence, want it alive")
	case alive(fenced.worker):
		t.Error("the worker of the fenced command is alive after the fence, want it dead")
	}
}

func TestA3FenceIsNotVerifiedWhileAProcessCanRun(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	for name, leaveProcess := range map[string]func(*rig){
		"a descendant in its own session": func(r *rig) {
			l := r.startLauncher(launcherOf(strings.Replace(launcher, "/bin/sh", "setsid /bin/sh", 1), slowWorker), false)
			r.suspendGuardian()
			must(0, syscall.Kill(-l.main, syscall.SIGKILL))
			await.True(t, "the main process is dead", func() bool { return !alive(l.main) })
		},
		"a command that the guardian has yet to fork": func(r *rig) {
			r.waitEnd(r.shell("exit"))
			r.suspendGuardian()
			s := r.shell("exec sleep 1000")
			await.True(t, "the order is sent", func() (sent bool) {
				r.inLoop(func() { sent = r.findTask(s.Key, s.Inc).process.mayExist })
				return sent
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			leaveProcess(r)
			if r.VerifyFence() {
				t.Error("the fence is verified")
			}
			must(0, syscall.Kill(r.guardianPID(0), syscall.SIGCONT))
		})
	}
}

// lastDeadline returns the last lease deadline that a node process set.
func lastDeadline(t *testing.T, dir string) (last int64) {
	f, err := os.Open(dir + "/deadline")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if _, err := fmt.Sscan(lines.Text(), &last); err != nil {
			t.Fatal(err)
		}
	}
	return last
}

func TestA6CommandsDieAtDeadlineOfStoppedSupnode(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	allowed := machine.Bound(late, lateWhenBusy)
	dir := t.TempDir()
	one, file := ticker(dir, "tick")
	daemon, daemonFile := ticker(dir, "daemon")
	bare, bareFile := ticker(dir, "daemon", "BARE")
	files := []string{file, daemonFile, bareFile}
	const ttl = 4 * time.Second
	l := startNodeProcess(t, nodeConfig{Dir: dir, TTL: ttl, Fence: 8 * time.Second, Renew: 50 * time.Millisecond, Programs: []Program{one, daemon, bare}})
	var pids []int
	for _, f := range files {
		pids = append(pids, waitTicks(t, f))
	}
	l.signal(syscall.SIGSTOP)
	await.True(t, "all commands are dead", func() bool { return !alive(pids[0]) && !alive(pids[1]) && !alive(pids[2]) })
	deadline := lastDeadline(t, dir)
	for _, f := range files {
		_, last, _ := ticks(f)
		t.Logf("last tick %v after the deadline", time.Duration(last-deadline))
		if last > deadline+int64(allowed) || last < deadline-int64(ttl/2) {
			t.Errorf("last tick %v after the deadline", time.Duration(last-deadline))
		}
	}
	l.signal(syscall.SIGCONT)
	await.True(t, "the lapse and the exits are reported", func() bool { return l.countEvents("GuardianLapsed") == 1 && l.countEvents("Ended") == 3 })
	if l.countEvents("GuardianLost") != 0 {
		t.Error("the guardian was killed although it fenced in time")
	}
}

func TestA3GuestsShareTheFateOfTheirCommand(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	for name, keep := range map[string]bool{"keep": true, "fenced": false} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			l := r.startLauncher(launcherOf(launcher, slowWorker), keep)
			null := must(os.OpenFile(os.DevNull, os.O_RDWR, 0))
			defer null.Close()
			ctx, cancel := context.WithCancel(t.Context())
			var guest sync.WaitGroup
			guest.Go(func() {
				_, _ = r.Exec(ctx, l.spawn.Key, l.spawn.Inc, console.ExecRequest{Command: []string{"/bin/sleep", "1000"}}, console.Streams{Files: [3]*os.File{null, null, null}})
			})
			await.True(t, "the guest runs", func() (runs bool) {
				r.inLoop(func() { runs = len(proc.Children(r.guardian.process.Pid)) == 2 && (!keep || len(r.keptGuests) == 1) })
				return runs
			})
			g := r.suspendGuardian()
			if !keep { // as in a container, whose guests the walk of the guardian's descendants misses
				for _, pid := range proc.Children(g) {
					must(0, syscall.Kill(-pid, syscall.SIGKILL))
				}
				await.True(t, "the worker is dead", func() bool { return !alive(l.worker) })
			}
			if verified := r.VerifyFence(); verified != keep {
				t.Errorf("with the guest of a command whose keep is %t, verified is %t", keep, verified)
			}
			must(0, syscall.Kill(g, syscall.SIGCONT))
			cancel()
			guest.Wait()
		})
	}
}
