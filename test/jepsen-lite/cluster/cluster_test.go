//go:build integration

package cluster

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/jepsen-lite/proxy"
	"github.com/supnode/supnode/test/machine"
)

var timing = history.Timing{H: time.Second, TTL: machine.Lease}

func start(t *testing.T, proxied bool) (*Cluster, context.Context) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(func() { goleak.VerifyNone(t) })
	t.Cleanup(cancel)
	c, err := New(Config{Binary: exe, Dir: t.TempDir(), Nodes: 3, Timing: timing, FastFailover: "off", Proxied: proxied,
		Allow: []string{"/bin/true"}, Log: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	return c, ctx
}

func TestCleanStopLeavesNothing(t *testing.T) {
	c, ctx := start(t, false)
	expect.NoError(t, c.Stop(ctx))
	left, err := c.Left()
	expect.NoError(t, err)
	if len(left) > 0 {
		t.Error("left behind:", left)
	}
}

func TestNodeCanLeaveRightAfterItsStart(t *testing.T) {
	c, ctx := start(t, false)
	n := c.Node("n1")
	expect.NoError(t, n.Leave(ctx))
	expect.NoError(t, n.Start())
	expect.NoError(t, n.Leave(ctx))
}

func TestLeftoversAreDetected(t *testing.T) {
	c, ctx := start(t, false)
	n := c.Node("n2")
	expect.NoError(t, os.WriteFile(filepath.Join(n.Temp, "forgotten"), nil, 0o644))
	for _, other := range c.Others("n2") {
		expect.NoError(t, c.Node(other).Term())
		_, err := c.Node(other).Wait(ctx)
		expect.NoError(t, err)
	}
	left, err := c.Left() // n2 still runs
	expect.NoError(t, err)
	text := strings.Join(left, "\n")
	pid, _ := n.PID()
	for _, want := range []string{"process " + regexp.QuoteMeta(mustGet(t, pid).String()), "listens on port", "temp file .*forgotten"} {
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("not seen: %s\nin %s", want, text)
		}
	}
}

func mustGet(t *testing.T, pid int) proc.Process {
	t.Helper()
	p, ok := proc.Get(pid)
	if !ok {
		t.Fatal("no process", pid)
	}
	return p
}

func TestSignalsAreRecorded(t *testing.T) {
	c, ctx := start(t, false)
	n := c.Node("n1")
	g, err := n.Guardian()
	expect.NoError(t, err)
	expect.NoError(t, n.Pause())
	if pid, _ := n.PID(); mustGet(t, pid).State != 'T' {
		t.Error("a paused supnode is not stopped")
	}
	if err := n.IsReady(ctx); err == nil {
		t.Error("a paused node says it is ready")
	}
	expect.NoError(t, n.Resume())
	expect.NoError(t, c.Ready(ctx, "n1"))
	resume, err := n.PauseGuardian()
	expect.NoError(t, err)
	if mustGet(t, g).State != 'T' {
		t.Error("a paused guardian is not stopped")
	}
	expect.NoError(t, resume())
	expect.NoError(t, n.KillGuardian())
	expect.NoError(t, n.Kill())
	if n.Running() {
		t.Error("a killed node runs")
	}
	if revived, err := c.Revive(); err != nil || len(revived) > 0 {
		t.Errorf("a node that was killed on purpose was revived: %v %v", revived, err)
	}
	expect.NoError(t, n.Start())
	expect.NoError(t, c.Ready(ctx, "n1"))
	var got []string
	for _, a := range c.Actions() {
		if a.Node == "n1" {
			got = append(got, a.What)
		}
	}
	want := []string{history.Started, history.Paused, history.Resumed, history.GuardianPaused, history.GuardianResumed,
		history.GuardianKilled, history.Killed, history.Reaped, history.Started}
	if !slices.Equal(got, want) {
		t.Errorf("recorded %q\nwant %q", got, want)
	}
}

func TestUnexpectedExitIsRecordedAndRestarted(t *testing.T) {
	c, ctx := start(t, false)
	pid, _ := c.Node("n2").PID()
	p, err := os.FindProcess(pid)
	expect.NoError(t, err)
	expect.NoError(t, p.Kill()) // bypassing the harness
	_, err = c.Node("n2").Wait(ctx)
	expect.NoError(t, err)
	if !slices.ContainsFunc(c.Actions(), func(a history.Action) bool { return a.Node == "n2" && a.What == history.Exited }) {
		t.Error("not recorded:", c.Actions())
	}
	revived, err := c.Revive()
	expect.NoError(t, err)
	if !slices.Equal(revived, []string{"n2"}) {
		t.Error("revived", revived)
	}
	expect.NoError(t, c.Ready(ctx, "n2"))
}

func TestOnlyUnexpectedExitsAreReported(t *testing.T) {
	c, ctx := start(t, false)
	var exits []*ExitError
	c.OnExit = func(exit *ExitError) { exits = append(exits, exit) }
	killFromOutside := func(n *Node) {
		pid, _ := n.PID()
		expect.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		_, err := n.Wait(ctx)
		expect.NoError(t, err)
	}
	n := c.Node("n2")
	expect.NoError(t, c.Node("n1").Kill())
	n.ExpectExit()
	killFromOutside(n)
	if len(exits) > 0 {
		t.Fatal("a requested or an expected exit was reported:", exits)
	}
	expect.NoError(t, n.Start())
	killFromOutside(n)
	expect.NoError(t, c.Node("n3").Pause())
	killFromOutside(c.Node("n3"))
	if len(exits) != 2 || exits[0].Paused || !exits[1].Paused {
		t.Fatalf("got %+v, want the second exit of n2, and that of n3 after its pause", exits)
	}
	expect.Error(t, exits[0], "n2 exited by itself (signal: killed)", "---- started at")
}

func TestLeaderIsChosenByMajority(t *testing.T) {
	c, ctx := start(t, false)
	leader, err := c.Leader(ctx)
	expect.NoError(t, err)
	if leader != "n1" {
		t.Error("leader", leader)
	}
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if l, err := c.Leader(short, "n1"); err == nil {
		t.Errorf("leader = %s, want n1", l)
	}
}

func TestOperationsRetryUntilOutcomeIsKnown(t *testing.T) {
	c, ctx := start(t, false)
	cl := c.Client()
	defer cl.Close()
	child := history.Key{Supervisor: "pool", Child: "w1"}
	op := cl.Operate(ctx, history.OpStart, child, map[string]any{"id": "w1"}, "key-7")
	if op.Outcome != history.Refused || op.Attempts != 3 || !strings.Contains(op.Detail, "duplicate_child: key-7") {
		t.Errorf("a refusal after two nodes without a leader: %+v", op)
	}
	if op := cl.Operate(ctx, history.OpTerminate, child, nil, "key-8"); op.Outcome != history.OK || op.Returned <= op.Invoked {
		t.Errorf("a success: %+v", op)
	}
	lost := c.Client("n1")
	defer lost.Close()
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if op := lost.Operate(short, history.OpStart, child, nil, "key-9"); op.Outcome != history.Maybe || op.Attempts < 2 {
		t.Errorf("no answer in time: %+v", op)
	}
}

func TestPeersAreFoundThroughLinks(t *testing.T) {
	c, _ := start(t, true)
	b, err := os.ReadFile(c.Node("n2").File)
	expect.NoError(t, err)
	servers := regexp.MustCompile(`name: (n\d), addr: "([^"]+)"`).FindAllStringSubmatch(string(b), -1)
	if len(servers) != 3 {
		t.Fatalf("servers %q in\n%s", servers, b)
	}
	for _, s := range servers {
		want := c.Net.Addr(proxy.Anyone, "n2")
		if s[1] != "n2" {
			want = c.Net.Addr("n2", s[1])
		}
		if s[2] != want {
			t.Errorf("n2 dials %s at %s, want %s", s[1], s[2], want)
		}
	}
}

func TestLogErrorsAreDetected(t *testing.T) {
	c, _ := start(t, false)
	f, err := os.OpenFile(c.Node("n3").LogFile, os.O_APPEND|os.O_WRONLY, 0)
	expect.NoError(t, err)
	_, err = f.WriteString("2026-01-01 [INFO] fine\npanic: oh\n")
	expect.NoError(t, err)
	f.Close()
	got, err := c.Trouble()
	expect.NoError(t, err)
	if !slices.Equal(got, []string{"n3: panic: oh"}) {
		t.Errorf("trouble %q", got)
	}
}
