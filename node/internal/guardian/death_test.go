//go:build linux

package guardian

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestP0PortIsRefusedOnlyAfterLastCommandIsGone(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	for _, n := range []int{1, 30} {
		t.Run(fmt.Sprint(n, " commands"), func(t *testing.T) {
			dir := t.TempDir()
			one, file := ticker(dir, "tick")
			daemon, daemonFile := ticker(dir, "daemon")
			bare, bareFile := ticker(dir, "daemon", "BARE")
			p := nodeConfig{Dir: dir, Programs: []Program{one, daemon, bare}}
			for len(p.Programs) < n {
				p.Programs = append(p.Programs, Program{Command: "/bin/sh", Args: []string{"-c", "setsid sh -c 'sleep 1000 & sleep 1000' & exec sleep 1000"}})
			}
			l := startNodeProcess(t, p)
			var pids []int
			for _, f := range []string{file, daemonFile, bareFile} {
				pids = append(pids, waitTicks(t, f))
			}
			await.True(t, "all start", func() bool { return l.countEvents("Started") == len(p.Programs) })
			began := time.Now()
			l.kill()
			refused := func() bool { // as in P2, hold an established connection until it is reset
				c, err := net.DialTimeout("tcp", l.address, time.Second)
				if err != nil {
					return errors.Is(err, syscall.ECONNREFUSED)
				}
				defer c.Close()
				_ = c.SetReadDeadline(time.Now().Add(time.Second))
				_, _ = c.Read(make([]byte, 1))
				return false
			}
			await.True(t, "the port is refused", refused)
			took := time.Since(began)
			for _, pid := range pids {
				if alive(pid) {
					t.Error("the port closed while a command was running")
				}
			}
			left := slices.DeleteFunc(leftovers(l.nodeID), func(pid int) bool { return pid == l.guardian }) // the guardian exits after closing the port
			if len(left) > 0 {
				t.Errorf("the port closed while processes %v were running", left)
			}
			t.Logf("refused %v after kill -9", took)
			if err := lockGone(dir+"/guardian.lock", 2*time.Second); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestGuardianIgnoresSignals(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	p, file := ticker(t.TempDir(), "tick")
	l := startNodeProcess(t, nodeConfig{Programs: []Program{p}})
	pid := waitTicks(t, file)
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGPIPE} {
		if err := syscall.Kill(l.guardian, s); err != nil {
			t.Fatal(err)
		}
	}
	_, _, count := ticks(file)
	await.True(t, "the command keeps running", func() bool { _, _, n := ticks(file); return n > count+20 })
	if !alive(pid) || !alive(l.guardian) {
		t.Error("a catchable signal killed the guardian or its command")
	}
	for _, name := range []string{"comm", "cmdline"} {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", l.guardian, name))
		switch {
		case err != nil:
			t.Errorf("cannot read the guardian's %s: %v", name, err)
		case strings.Contains(string(text), "supnode") || !strings.Contains(string(text), wire.ProcessName):
			t.Errorf(`the guardian's %s is %q, want it to contain %q and not "supnode"`, name, text, wire.ProcessName)
		}
	}
}

func TestA6GuardianLoss(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	daemon, file := ticker(r.dir, "daemon")
	bare, bareFile := ticker(r.dir, "daemon", "BARE")
	left, leftFile := ticker(r.dir, "daemon-and-leave")
	left.Command, left.Args = "/bin/sh", []string{"-c", testBinary() + "; exec sleep 1000"}
	spawns := []agent.Spawn{r.start(daemon), r.start(bare), r.start(left)}
	for range 20 {
		spawns = append(spawns, r.shell("sleep 1000 & exec sleep 1000"))
	}
	r.waitStarted(spawns...)
	pids := []int{waitTicks(t, file), waitTicks(t, bareFile), waitTicks(t, leftFile)}
	g := r.guardianPID(0)
	if err := syscall.Kill(g, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	await.True(t, "GuardianLost is reported", func() bool { return r.count(agent.GuardianLost{}) == 1 })
	for _, pid := range pids {
		if alive(pid) {
			t.Errorf("process %d is alive after GuardianLost", pid)
		}
	}
	if left := leftovers(r.nodeID); len(left) > 0 {
		t.Errorf("processes %v are alive after GuardianLost", left)
	}
	for _, e := range r.seen()[:len(spawns)+1] {
		if _, is := e.(agent.Ended); is {
			t.Errorf("exit reported before GuardianLost: %v", e)
		}
	}
	for _, s := range spawns {
		switch e := r.waitEnd(s); {
		case e.Reason != sup.ExitError || e.Detail != "guardian lost":
			t.Errorf(`the command ended with %+v, want the reason %s and the detail "guardian lost"`, e, sup.ExitError)
		case e.InitFailed:
			t.Errorf("the command ended with %+v, want InitFailed = false", e)
		}
	}
	again := r.shell("exec sleep 1000") // waits for the next guardian, in the same session
	r.waitStarted(again)
	r.guardianPID(g)
	for range 3 { // repeated losses back off
		g = r.guardianPID(0)
		_ = syscall.Kill(g, syscall.SIGKILL)
		r.guardianPID(g)
	}
	r.waitStarted(r.shell("exec sleep 1000"))
}

func TestP1LeftoversDie(t *testing.T) {
	dir := t.TempDir()
	daemon, file := ticker(dir, "daemon")
	l := startNodeProcess(t, nodeConfig{Dir: dir, Programs: []Program{daemon}})
	pid := waitTicks(t, file)
	// A daemonized descendant survives when supnode and the guardian are killed together.
	_ = syscall.Kill(l.guardian, syscall.SIGSTOP)
	if err := lockGone(dir+"/guardian.lock", 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), fmt.Sprint(l.guardian)) {
		t.Errorf("got %v, want a lock error that names the guardian", err)
	}
	l.kill()
	_ = syscall.Kill(l.guardian, syscall.SIGKILL)
	if err := lockGone(dir+"/guardian.lock", 5*time.Second); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	killed, err := KillLeftovers(t.Context(), l.nodeID)
	switch {
	case err != nil || killed == 0:
		t.Errorf("KillLeftovers() = %d, %v; want at least one process killed and no error", killed, err)
	case alive(pid):
		t.Errorf("process %d is alive after KillLeftovers, want it dead", pid)
	}
	t.Logf("%d leftovers of %d processes killed in %v", killed, len(proc.PIDs()), time.Since(began))
}

// A start gets a result even if the guardian hangs (S14a).
func TestGuardianThatHangsInStartIsReplaced(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	before := r.shell("exec sleep 1000")
	r.waitStarted(before)
	hung := r.guardianPID(0)
	_ = syscall.Kill(hung, syscall.SIGSTOP)
	r.index++
	s := spawnOf(r.session, "late", r.index, Program{Command: "/bin/sleep", Args: []string{"1000"}})
	s.InitTimeout = int64(100 * time.Millisecond)
	r.Spawn(s)
	r.waitEnd(s)
	r.waitEnd(before)
	await.True(t, "GuardianLost is reported", func() bool { return r.count(agent.GuardianLost{}) == 1 })
	if alive(hung) || r.started(s) {
		t.Errorf("guardian alive = %v, command started = %v; want neither", alive(hung), r.started(s))
	}
	r.session.Seq++ // as if the node registered again
	r.lease(time.Hour)
	r.waitStarted(r.shell("exec sleep 1000"))
}

// A stopped guardian can neither report exits nor stop commands.
func TestStoppedGuardianIsReplaced(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t, func(c *Config) { c.ping = 250 * time.Millisecond })
	good := r.guardianPID(0)
	r.waitEnd(r.shell("sleep 1")) // spans several pings
	if r.guardianPID(0) != good || r.count(agent.GuardianLost{}) != 0 {
		t.Fatal("a guardian that answers was replaced")
	}
	other := r.shell("exec sleep 1000")
	r.waitStarted(other)
	stopper := r.shell("sleep 0.2; kill -STOP $PPID; exec sleep 1000")
	r.waitEnd(stopper)
	r.waitEnd(other)
	if r.count(agent.GuardianLost{}) != 1 || alive(good) {
		t.Errorf("%d GuardianLost events, want 1; guardian alive = %v", r.count(agent.GuardianLost{}), alive(good))
	}
}

func TestCloseWithStoppedGuardian(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	p, file := ticker(r.dir, "daemon")
	r.start(p)
	pid := waitTicks(t, file)
	_ = syscall.Kill(r.guardianPID(0), syscall.SIGSTOP)
	r.fence = 200 * time.Millisecond
	r.lease(time.Hour)
	r.Close()
	if alive(pid) {
		t.Error("a command outlives Close")
	}
	if r.count(agent.Ended{}) != 1 || r.count(agent.GuardianLost{}) != 0 {
		t.Errorf("events: %v", r.seen())
	}
}

func TestCloseLeavesListenerUsable(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	r := newRig(t, func(c *Config) { c.Listener = listener.(*net.TCPListener) })
	r.waitStarted(r.shell("exec sleep 1000"))
	accepted := make(chan error, 1)
	go func() {
		_, err := listener.Accept()
		accepted <- err
	}()
	listener.Close() // would hang if duplicating the socket had made it blocking
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept on the closed listener returned %v, want %v", err, net.ErrClosed)
	}
	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatalf("the guardian does not keep the port: %v", err)
	}
	c.Close()
	r.Close()
	if _, err := net.Dial("tcp", listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after Close: %v", err)
	}
}
