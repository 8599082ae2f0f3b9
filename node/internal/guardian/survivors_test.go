//go:build linux

package guardian

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

const (
	// slowWorker finishes its job after the stop signal, once the file proceed exists.
	slowWorker = `trap 'trap "" TERM; until [ -e proceed ]; do sleep 0.02; done; echo > finished; exit' TERM
		echo $$ > worker; while :; do sleep 0.02; done`
	// launcher starts its first argument as a script, and exits at the stop signal.
	launcher = `trap 'exit 7' TERM; echo $$ > main; /bin/sh -c "$0" & wait`
)

func launcherOf(main, worker string) Program {
	return Program{Command: "/bin/sh", Args: []string{"-c", main, worker}}
}

// launched is a command that has written the PIDs of its main process and its worker to files.
type launched struct {
	*rig
	spawn        agent.Spawn
	files        string
	main, worker int
}

func (r *rig) startLauncher(p Program, keep bool) *launched {
	r.index++
	p.Dir = r.t.TempDir()
	l := &launched{rig: r, files: p.Dir, spawn: spawnOf(r.session, "launcher", r.index, p)}
	l.spawn.Keep = keep
	r.Spawn(l.spawn)
	r.waitStarted(l.spawn)
	l.main, l.worker = l.readPID("main"), l.readPID("worker")
	return l
}

func (l *launched) readPID(name string) (pid int) {
	await.True(l.t, name+" is written", func() bool {
		text, _ := os.ReadFile(filepath.Join(l.files, name))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid != 0
	})
	return pid
}

// stopMain begins a stop, and waits until the guardian has reaped the main process.
func (l *launched) stopMain(timeout time.Duration) {
	stopIn(l.rig, timeout)(l.spawn)
	await.True(l.t, "the launcher is reaped", func() bool { return proc.Group(l.main) == 0 })
}

// finishJob checks that the stop lasts until the worker has finished.
func (l *launched) finishJob() agent.Ended {
	l.t.Helper()
	if e, ended := l.endOf(l.spawn); ended {
		l.t.Fatalf("ended before the worker: %+v", e)
	}
	must(0, os.WriteFile(filepath.Join(l.files, "proceed"), nil, 0o644))
	e := l.waitEnd(l.spawn)
	switch _, err := os.Stat(filepath.Join(l.files, "finished")); {
	case err != nil:
		l.t.Errorf("the job did not finish (%v) before the command ended with %+v, want it finished", err, e)
	case e.Reason != sup.ExitShutdown || e.ExitStatus != 7:
		l.t.Errorf("the command ended with %+v, want the reason %s and the exit status 7", e, sup.ExitShutdown)
	}
	return e
}

func TestStopWaitsForTheProgramBehindALauncher(t *testing.T) {
	r := newRig(t)
	for name, main := range map[string]string{
		"a child":        launcher,
		"a grandchild":   strings.Replace(launcher, `/bin/sh -c "$0"`, `(/bin/sh -c "$0"; :)`, 1),
		"an orphan":      `trap 'exit 7' TERM; (/bin/sh -c "$0" &); echo $$ > main; while :; do sleep 0.02; done`,
		"many processes": `for i in $(seq 40); do sleep 1000 & done; ` + launcher,
	} {
		older := r.shell("exec sleep 1000")
		r.waitStarted(older)
		l := r.startLauncher(launcherOf(main, slowWorker), false)
		l.stopMain(time.Hour)
		stopIn(r, 0)(older) // its sweep must spare the survivors
		r.waitEnd(older)
		if e := l.finishJob(); e.Leftovers != "" {
			t.Errorf("%s: got the leftovers %q", name, e.Leftovers)
		}
	}
}

func TestProcessesThatAreNotAwaitedLiveUntilTheWaitEnds(t *testing.T) {
	if status, _ := os.ReadFile("/proc/self/status"); !strings.Contains(string(status), "SigIgn:") {
		t.Skip("needs SigIgn in /proc/PID/status")
	}
	const helpers = `/bin/sh -c 'trap "" TERM; echo $$ > deaf; exec sleep 1000' &
		trap 'sleep 1000 & echo $! > late; exit 7' TERM; echo $$ > main; /bin/sh -c "$0" & wait`
	l := newRig(t).startLauncher(launcherOf(helpers, slowWorker), false)
	deaf := l.readPID("deaf")
	l.stopMain(time.Hour)
	late := l.readPID("late")
	l.waitEnd(l.shell("exit"))
	if !alive(deaf) || !alive(late) {
		t.Error("a helper was killed during the wait")
	}
	l.finishJob()
	if alive(deaf) || alive(late) {
		t.Error("a helper has outlived the stop")
	}
}

func TestStopsThatDoNotWait(t *testing.T) {
	r := newRig(t)
	for _, prepare := range []func(*Program){
		func(p *Program) { p.StopSignalTo = sup.StopMain },
		func(p *Program) { p.StopSignal = "SIGWINCH" }, // which the worker ignores by default
	} {
		p := launcherOf(`trap 'exit 7' WINCH; `+launcher, slowWorker)
		prepare(&p)
		l := r.startLauncher(p, false)
		l.stopMain(time.Hour)
		if e := r.waitEnd(l.spawn); e.ExitStatus != 7 {
			t.Errorf("%+v ended %+v", p, e)
		}
	}
}

func TestKillOfSurvivorsKeepsTheExitOfTheMainProcess(t *testing.T) {
	for name, c := range map[string]struct {
		timeout time.Duration
		end     func(*launched)
	}{
		"timeout":  {time.Hour, func(l *launched) { l.stopMain(time.Millisecond) }},
		"infinity": {-1, func(*launched) {}},
		"now":      {time.Hour, func(l *launched) { l.stopMain(0) }},
		"kill":     {time.Hour, func(l *launched) { l.Kill(agent.Kill{Key: l.spawn.Key, Inc: l.spawn.Inc}) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(c *Config) { c.survivorWait = time.Millisecond })
			for exit, status := range map[string]int{"exit 7": 7, "kill -KILL $$": 137} {
				l := r.startLauncher(launcherOf(strings.Replace(launcher, "exit 7", exit, 1), slowWorker), false)
				l.stopMain(c.timeout)
				c.end(l)
				e := r.waitEnd(l.spawn)
				switch {
				case e.Reason != sup.ExitShutdown || e.ExitStatus != status:
					t.Errorf("%s: the command ended with %+v, want the reason %s and the exit status %d",
						exit, e, sup.ExitShutdown, status)
				case !strings.Contains(e.Leftovers, "sh"):
					t.Errorf("%s: the leftovers are %q, want sh among them", exit, e.Leftovers)
				case alive(l.worker):
					t.Errorf("%s: the worker is alive after the command ended, want it dead", exit)
				}
			}
		})
	}
}

// The guardian is suspended, so that it finds the exit and the order to kill together.
func TestMainProcessThatExitsJustBeforeTheDeadlineIsNotKilled(t *testing.T) {
	const slowExit = "echo $$ > signalled; until [ -e exit ]; do sleep 0.02; done; exit 7"
	l := newRig(t).startLauncher(launcherOf(strings.Replace(launcher, "exit 7", slowExit, 1), slowWorker), false)
	stopIn(l.rig, time.Hour)(l.spawn)
	l.readPID("signalled")
	guardian := l.guardianPID(0)
	must(0, syscall.Kill(guardian, syscall.SIGSTOP))
	must(0, os.WriteFile(filepath.Join(l.files, "exit"), nil, 0o644))
	await.True(t, "the launcher exits", func() bool { return !alive(l.main) })
	stopIn(l.rig, time.Nanosecond)(l.spawn)
	await.True(t, "the deadline passes", func() (passed bool) {
		l.inLoop(func() {
			task := l.findTask(l.spawn.Key, l.spawn.Inc)
			passed = task == nil || task.kill.sent()
		})
		return passed
	})
	must(0, syscall.Kill(guardian, syscall.SIGCONT))
	if e := l.waitEnd(l.spawn); e.Reason != sup.ExitShutdown || e.ExitStatus != 7 {
		t.Errorf("ended %+v", e)
	}
}

func TestFenceSparesOnlyTheSurvivorsOfKeepCommands(t *testing.T) {
	r := newRig(t)
	fenced := r.startLauncher(launcherOf(launcher, slowWorker), false)
	kept := r.startLauncher(launcherOf(launcher, slowWorker), true)
	fenced.stopMain(time.Hour)
	kept.stopMain(time.Hour)
	guardian := r.guardianPID(0)
	r.Fence()
	r.waitEnd(fenced.spawn)
	if alive(fenced.worker) || !alive(guardian) {
		t.Error("the guardian has not fenced the survivor")
	}
	kept.finishJob()
}

func TestSecondFenceKillsSurvivors(t *testing.T) {
	l := newRig(t).startLauncher(launcherOf(launcher, slowWorker), false)
	l.stopMain(time.Hour)
	l.Runner.mu.Lock()
	l.killGroups()
	l.Runner.mu.Unlock()
	await.True(t, "the survivor dies", func() bool { return !alive(l.worker) })
}

func TestWaitForSurvivorsOutlastsARestartInPlace(t *testing.T) {
	r := startRestarting(t)
	s := r.spawn("launcher", launcherOf(launcher, slowWorker))
	r.read("worker")
	r.order(restartOrder{Stop: &agent.Stop{Key: s.Key, Inc: s.Inc, Timeout: int64(time.Hour)}})
	r.awaitExit("main")
	r.restart(false, func(int) {})
	r.spawn("later", script("exit"))
	r.await("Ended", "later")
	r.touch("proceed")
	if e := r.await("Ended", "launcher"); !strings.Contains(e, "Reason:shutdown Detail:exit status 7") {
		t.Errorf("got %s", e)
	}
	r.read("finished")
}
