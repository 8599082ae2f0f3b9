//go:build linux

package guardian

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"uuid"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/process"
)

// restartOrder is a line of input for runRestarting.
type restartOrder struct {
	Spawn   []byte // CBOR, because JSON hides secrets
	Stop    *agent.Stop
	Fence   bool // between Save and the execve
	Restart bool
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// readLine does not read ahead, because the next binary needs the rest.
func readLine() (line []byte) {
	for b := make([]byte, 1); b[0] != '\n'; line = append(line, b[0]) {
		if _, err := os.Stdin.Read(b); err != nil {
			os.Exit(0)
		}
	}
	return line
}

// runRestarting is a runner that obeys its stdin and prints its events. After an execve it waits for
// a line before it resumes.
func runRestarting(dir string) {
	c := Config{Node: "n1", NodeID: os.Getenv("NODE_ID"), DataDir: dir, Allow: Allow{"/**"}}
	c.Door = func(l net.Listener, k sup.Key, _ sup.Incarnation) {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			fmt.Println("connection from", k.Child)
			conn.Close()
		}
	}
	sink := func(e agent.Event) { fmt.Printf("%T%+v\n", e, e) }
	var r *Runner
	if h := must(inplace.Received()); h != nil {
		fmt.Println("gap", h.GuardianPID)
		readLine()
		r = must(Resume(c, h, sink))
		h.Close()
	} else {
		c.Lock = must(Acquire(context.Background(), dir+"/guardian.lock", time.Minute))
		r = must(Start(c, sink))
		r.Lease(agent.Lease{Session: sup.Session{Gen: 1, Seq: 1}, Deadline: boottime.Now() + int64(time.Hour), Fence: int64(time.Minute)})
	}
	for {
		var o restartOrder
		must(0, json.Unmarshal(readLine(), &o))
		switch {
		case o.Spawn != nil:
			var s agent.Spawn
			must(0, wire.Decoder.Unmarshal(o.Spawn, &s.Spawn))
			r.Spawn(s)
		case o.Stop != nil:
			r.Stop(*o.Stop)
		case o.Restart:
			for _, err := r.Freeze(context.Background()); err != nil; { // a busy machine may not settle in time
				_, err = r.Freeze(context.Background())
			}
			h := &inplace.Handover{}
			must(0, r.Save(h))
			if o.Fence {
				r.Fence()
			}
			panic(h.Exec("/proc/self/exe", os.Args, os.Environ()))
		}
	}
}

// restarting controls runRestarting.
type restarting struct {
	*process.Process
	t        *testing.T
	dir      string
	in       io.Writer
	index    uint64
	restarts int
}

func startRestarting(t *testing.T) *restarting {
	r, nodeID := &restarting{t: t, dir: t.TempDir()}, uuid.NewV4().String()
	cmd := exec.Command(testBinary())
	cmd.Env = append(os.Environ(), "ROLE=restarting:"+r.dir, "NODE_ID="+nodeID)
	r.in = must(cmd.StdinPipe())
	r.Process = process.Start(t, cmd)
	t.Cleanup(func() {
		r.Kill()
		if t.Failed() {
			t.Log(r.Said())
		}
		if err := lockGone(r.dir+"/guardian.lock", await.Timeout); err != nil {
			t.Error(err)
		}
		// The guardian counts as a leftover while it exits, because its command line is gone.
		await.True(t, "the commands die with the restarted process", func() bool { return len(leftovers(nodeID)) == 0 })
	})
	return r
}

func (r *restarting) order(o restartOrder) { must(0, json.NewEncoder(r.in).Encode(o)) }

func (r *restarting) spawn(name string, p Program, secrets ...lease.Secret) agent.Spawn {
	r.index++
	p.Dir = r.dir
	s := spawnOf(sup.Session{Gen: 1, Seq: 1}, name, r.index, p)
	s.Secrets, s.InitTimeout = secrets, int64(time.Hour)
	r.order(restartOrder{Spawn: must(wire.Encoder.Marshal(s.Spawn))})
	return s
}

// events returns the events of a kind for a child.
func (r *restarting) events(kind, child string) (lines []string) {
	for line := range strings.Lines(r.Said()) {
		if strings.HasPrefix(line, "agent."+kind+"{Key:pool/"+child+" ") {
			lines = append(lines, line)
		}
	}
	return lines
}

func (r *restarting) await(kind, child string) string {
	r.t.Helper()
	r.Says("agent." + kind + "{Key:pool/" + child + " ")
	return r.events(kind, child)[0]
}

// restart calls inGap with the guardian's PID between the execve and Resume.
func (r *restarting) restart(fence bool, inGap func(guardian int)) {
	r.t.Helper()
	r.order(restartOrder{Restart: true, Fence: fence})
	r.restarts++
	var guardian int
	r.Await("the execve", func() error {
		parts := strings.Split("\n"+r.Said(), "\ngap ")
		if len(parts) <= r.restarts {
			return io.EOF
		}
		_, err := fmt.Sscanf(parts[r.restarts], "%d\n", &guardian)
		return err
	})
	inGap(guardian)
	r.order(restartOrder{})
}

func (r *restarting) touch(name string) {
	must(0, os.WriteFile(filepath.Join(r.dir, name), nil, 0o644))
}

// read waits for a file that ends in a newline.
func (r *restarting) read(name string) (text string) {
	r.t.Helper()
	await.True(r.t, name+" is written", func() bool {
		data, _ := os.ReadFile(filepath.Join(r.dir, name))
		text = string(data)
		return strings.HasSuffix(text, "\n")
	})
	return text
}

func (r *restarting) awaitExit(pidFile string) {
	pid := must(strconv.Atoi(strings.TrimSpace(r.read(pidFile))))
	await.True(r.t, pidFile+" exits", func() bool { return !alive(pid) })
}

const untilGap = "until [ -e gap ]; do sleep 0.02; done; "

func TestCommandsSurviveARestartInEveryPhase(t *testing.T) {
	r := startRestarting(t)
	const lines = 50_000 // more than a pipe holds
	r.spawn("verbose", script("echo 0; "+untilGap+"echo > writing; seq "+strconv.Itoa(lines)))
	r.spawn("quiet", script("exec >&- 2>&-; echo $$ > quiet; exec sleep 1000"))
	r.spawn("exits", script("echo before $TOKEN; echo $$ > exits; "+untilGap+"echo after $TOKEN; exit 3"),
		lease.Secret{Name: "token", Variables: []string{"TOKEN"}, Value: sup.SecretValue("hunter2")})
	stopping := r.spawn("stopping", script("trap 'echo TERM >> signals' TERM; echo > trapped; until [ -e stop ]; do sleep 0.02; done"))
	r.spawn("notifies", Program{Command: testBinary(), Env: map[string]string{"ROLE": "notify:" + r.dir + "/gap"}, Ready: &sup.Ready{Notify: true}})
	probed := script("exec sleep 1000")
	probed.Ready = &sup.Ready{Command: []string{"/bin/sh", "-c", "echo > unready; test -e gap"}, Interval: sup.Of(50 * time.Millisecond), Timeout: sup.Of(time.Minute)}
	r.spawn("probed", probed)
	probed.Ready = nil
	probed.Liveness = &sup.Liveness{Command: []string{"/bin/sh", "-c", "test ! -e sick || exit 7; echo > probing; until [ -e gap ]; do sleep 0.02; done"},
		Interval: sup.Of(100 * time.Millisecond), Timeout: sup.Of(time.Minute), Failures: 1}
	r.spawn("live", probed)
	r.read("trapped")
	r.order(restartOrder{Stop: &agent.Stop{Key: stopping.Key, Inc: stopping.Inc, Timeout: -1}})
	for _, name := range []string{"quiet", "exits", "signals", "unready", "probing"} {
		r.read(name)
	}
	r.await("Started", "verbose")
	for i := range 10 {
		r.spawn(fmt.Sprint("new", i), script(fmt.Sprint("echo once >> new", i)))
	}

	r.restart(false, func(int) {
		r.touch("gap")
		r.read("writing")
		r.awaitExit("exits")
	})
	r.restart(false, func(int) {})

	if e := r.await("Ended", "exits"); !strings.Contains(e, "exit status 3") || !strings.Contains(r.Said(), "before [redacted]\nafter [redacted]") {
		t.Errorf("the exit in the gap is reported as %s", e)
	}
	r.await("Ended", "verbose")
	await.True(t, "the log is complete", func() bool { return strings.HasSuffix(r.read("logs/pool/verbose.log"), fmt.Sprintln(lines)) })
	for i, line := range strings.Fields(r.read("logs/pool/verbose.log")) {
		if line != strconv.Itoa(i) {
			t.Fatalf("line %d of the log is %q", i, line)
		}
	}
	r.await("Started", "notifies")
	r.await("Started", "probed")
	r.touch("stop")
	if e := r.await("Ended", "stopping"); !strings.Contains(e, "Reason:shutdown") || r.read("signals") != "TERM\n" {
		t.Errorf("after the signals %q, the stop is reported as %s", r.read("signals"), e)
	}
	if e := r.events("Ended", "live"); e != nil {
		t.Errorf("the probe that the restart canceled was counted: %s", e)
	}
	r.touch("sick")
	if e := r.await("Ended", "live"); !strings.Contains(e, "liveness probe failed: exit status 7") {
		t.Errorf("the failed probe is reported as %s", e)
	}
	ended := []string{"verbose", "exits", "stopping", "live"}
	for i := range 10 {
		name := fmt.Sprint("new", i)
		r.await("Ended", name)
		if got := r.read(name); got != "once\n" {
			t.Errorf("%s wrote %q", name, got)
		}
		ended = append(ended, name)
	}
	for _, name := range append(ended, "quiet", "notifies", "probed") {
		starts, ends := r.events("Started", name), r.events("Ended", name)
		switch {
		case len(starts) != 1:
			t.Errorf("%s has the Started events %q, want one", name, starts)
		case len(ends) > 1:
			t.Errorf("%s has the Ended events %q, want at most one", name, ends)
		case (len(ends) == 1) != slices.Contains(ended, name):
			t.Errorf("%s has the Ended events %q, want one for each of %q and none for other commands",
				name, ends, ended)
		}
	}
}

func TestGuardianLostInTheGapIsReported(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := startRestarting(t)
	r.spawn("a", script("echo $$ > a; exec sleep 1000"))
	r.read("a")
	r.restart(false, func(guardian int) {
		must(0, syscall.Kill(guardian, syscall.SIGKILL))
		await.True(t, "the guardian dies", func() bool { return !alive(guardian) })
	})
	r.Says("agent.GuardianLost")
	r.await("Ended", "a")
	r.spawn("b", script("exit 0"))
	r.await("Started", "b")
}

func TestGuardianFencesInTheGap(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := startRestarting(t)
	r.spawn("a", script("echo $$ > a; exec sleep 1000"))
	r.read("a")
	r.restart(true, func(int) { r.awaitExit("a") })
	r.Says("agent.GuardianLapsed")
	if e := r.await("Ended", "a"); !strings.Contains(e, leaseOver) {
		t.Errorf("the fence is reported as %s", e)
	}
}

func TestThawedRunnerCatchesUp(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	gap := filepath.Join(r.dir, "gap")
	s := r.start(Program{Command: "/bin/sh", Args: []string{"-c", untilGap + "echo last words; exit 3"}, Dir: r.dir})
	r.waitStarted(s)
	pid := r.seen()[0].(agent.Started).PID
	var thaw func()
	await.Nil(t, "the runner freezes", func() (err error) { thaw, err = r.Freeze(t.Context()); return err })
	must(0, os.WriteFile(gap, nil, 0o644))
	await.True(t, "the command exits", func() bool { return !alive(pid) })
	late := r.shell("exit 0")
	open := len(must(proc.NumericEntries("/proc/self/fd")))
	h := &inplace.Handover{}
	if err := r.Save(h); err != nil {
		t.Error(err)
	}
	h.Close()
	if now := len(must(proc.NumericEntries("/proc/self/fd"))); now > open || len(r.seen()) != 1 {
		t.Errorf("the frozen runner went from %d to %d descriptors and reported %v", open, now, r.seen())
	}
	thaw()
	if e := r.waitEnd(s); e.Detail != "exit status 3" || e.Output != "last words" {
		t.Errorf("got %+v", e)
	}
	r.waitStarted(late)
}

func TestGuardianEndsIfACommandIsUnknown(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	s := r.shell("exec sleep 1000")
	r.waitStarted(s)
	r.inLoop(func() { r.send(wire.Order{Audit: &wire.Audit{}}, -1) })
	if e := r.waitEnd(s); r.count(agent.GuardianLost{}) != 1 {
		t.Errorf("got %+v", e)
	}
}

func TestOlderGuardianRefusesWhatItLacks(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	r.inLoop(func() { r.guardian.version = 2 })
	keep := spawnOf(r.session, "keep", 100, script("exit 0"))
	keep.Keep = true
	r.Spawn(keep)
	if e := r.waitEnd(keep); !e.Unfit || !strings.Contains(e.Detail, "guardian has version 2") {
		t.Errorf("got %+v", e)
	}
	r.waitStarted(r.shell("exit 0"))
}
