package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

var countUp = actor.DefineCall[int, int]("local.add") // panics for 0

func localCounter() actor.Behavior {
	b := actor.New("counter", func(c *actor.Context, _ struct{}) (*int, error) {
		count := new(int)
		c.Restored(count)
		return count, nil
	})
	actor.OnCall(b, countUp, func(c *actor.Context, count *int, by int) (int, error) {
		if by == 0 {
			panic("the parser has a bug")
		}
		*count += by
		return *count, c.Checkpoint(count)
	})
	return b
}

// wantCount counts once on n.
func wantCount(t *testing.T, n *node.Node, want int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := supervisor.Ensure(ctx, n, supervisor.Options{
		Name: "app", Intensity: supervisor.NoRestarts, Children: []supervisor.ChildSpec{{ID: "runs", Behavior: "counter"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := countUp.Call(ctx, n.Ref("app", "runs"), 1); got != want {
		t.Fatalf("the count is %d, want %d: %v", got, want, err)
	}
}

func startLocal(t *testing.T, dir string) *node.Node {
	t.Helper()
	n, err := node.StartLocal(t.Context(), dir, localCounter())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// Two nodes would conflict if they bound the address that they report.
func TestLocalNodesKeepStateAndBindNoPort(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, other := startLocal(t, dir), startLocal(t, t.TempDir())
	wantCount(t, first, 1)
	wantCount(t, other, 1)
	first.Close()
	wantCount(t, startLocal(t, dir), 2)
}

// captureLog returns a function that reads what slog.Default has received. The test must not be parallel.
func captureLog(t *testing.T) func() string {
	out, err := os.Create(t.TempDir() + "/log")
	expect.NoError(t, err)
	logger, writer := slog.Default(), log.Writer() // SetDefault redirects that too
	t.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(writer)
		out.Close()
	})
	slog.SetDefault(slog.New(slog.NewTextHandler(out, nil)))
	return func() string {
		text, _ := os.ReadFile(out.Name())
		return string(text)
	}
}

func awaitText(t *testing.T, read func() string, want string) {
	t.Helper()
	await.Nil(t, "the output has "+want, func() error {
		if text := read(); !strings.Contains(text, want) {
			return errors.New(text)
		}
		return nil
	})
}

// startSingle calls node.Start for the only server of a cluster, without a logger.
func startSingle(t *testing.T, dir string) (*node.Node, error) {
	behaviors, addr := actor.NewRegistry(), machine.Addrs(1)[0]
	behaviors.Register(localCounter())
	n, err := node.Start(t.Context(), node.Config{
		Name: "n1", DataDir: dir, Servers: []node.Server{{Name: "n1", Addr: addr}}, RPC: node.RPCConfig{Listen: addr}, Behaviors: behaviors,
	})
	if err == nil {
		t.Cleanup(func() { n.Close() })
	}
	return n, err
}

func TestNodeWithoutLoggerReportsGivingUp(t *testing.T) {
	logged := captureLog(t)
	n, err := startSingle(t, t.TempDir())
	expect.NoError(t, err)
	wantCount(t, n, 1)
	_, _ = countUp.Call(t.Context(), n.Ref("app", "runs"), 0)
	awaitText(t, logged, `msg="supervisor gave up"`)
	awaitText(t, logged, "the parser has a bug")
}

func TestLocalNodeLogsOnlyFaultsAndActors(t *testing.T) {
	logged, dir := captureLog(t), t.TempDir()
	if diskspace.IsShort(dir) {
		t.Skip("needs more free space in TMPDIR")
	}
	for run := 1; run <= 3; run++ {
		n := startLocal(t, dir)
		wantCount(t, n, run)
		if run == 2 {
			expect.NoError(t, n.Leave(t.Context()))
		}
		n.Close()
	}
	if text := logged(); text != "" {
		t.Errorf("healthy runs logged:\n%s", text)
	}
	n, err := node.StartLocal(t.Context(), dir, actor.New("counter", func(c *actor.Context, _ struct{}) (bool, error) {
		c.Logger().Info("restoring")
		return c.Restored(&struct{ Renamed int }{}), nil
	}))
	expect.NoError(t, err)
	defer n.Close()
	awaitText(t, logged, "level=INFO msg=restoring supervisor=app child=runs")
	awaitText(t, logged, "cannot decode the checkpoint of app/runs")
}

func TestLocalNodeBlamesOnlyTheCrashesOfActors(t *testing.T) {
	t.Parallel()
	for labels, blamed := range map[string]bool{"": false, " {supnode.behavior: counter}": true} {
		dir := t.TempDir()
		n := startLocal(t, dir)
		_, err := supervisor.Ensure(t.Context(), n, supervisor.Options{Name: "app", Children: counters("runs")})
		expect.NoError(t, err)
		n.Close()
		writeFile(t, dir+"/crash.txt", "panic: a bug\n\ngoroutine 1 [running]"+labels+":\n")
		child, err := startLocal(t, dir).Child(t.Context(), supervisor.Key{Supervisor: "app", Child: "runs"})
		expect.NoError(t, err)
		if strings.Contains(child.LastExit.Detail, "a bug") != blamed {
			t.Errorf("with the labels %q, the child's last exit is %q", labels, child.LastExit.Detail)
		}
	}
}

func counters(ids ...supervisor.ChildID) (children []supervisor.ChildSpec) {
	for _, id := range ids {
		children = append(children, supervisor.ChildSpec{ID: id, Behavior: "counter"})
	}
	return children
}

// nestedCounters returns a supervisor whose only child is a supervisor of counters. Neither allows a restart.
func nestedCounters(ids ...supervisor.ChildID) supervisor.Options {
	sub := &supervisor.Spec{Intensity: supervisor.NoRestarts, Children: counters(ids...)}
	return supervisor.Options{Name: "app", Intensity: sub.Intensity, Children: []supervisor.ChildSpec{{ID: "sub", Supervisor: sub}}}
}

func TestEnsureWarnsOnceOfIgnoredOptions(t *testing.T) {
	n, ctx := startLocal(t, t.TempDir()), t.Context()
	logged := captureLog(t)
	ensure := func(warnings int, ids ...supervisor.ChildID) *supervisor.Handle {
		t.Helper()
		h, err := supervisor.Ensure(ctx, n, nestedCounters(ids...))
		if err != nil || strings.Count(logged(), "Handle.Apply") != warnings {
			t.Fatalf("Ensure of %v returned %v; want %d warnings in:\n%s", ids, err, warnings, logged())
		}
		return h
	}
	h := ensure(0, "a")
	_, err := h.Apply(ctx, nestedCounters("a", "b"))
	expect.NoError(t, err)
	_, err = h.StartChild(ctx, counters("added")[0])
	expect.NoError(t, err)
	ensure(0, "a")
	ensure(0, "a", "b")
	ensure(1, "a", "c")
	ensure(1, "a", "d")
	awaitText(t, logged, `apply_would_remove="[app/sub/b app/added]"`)
	_, err = countUp.Call(ctx, n.Ref("app/sub", "b"), 1)
	expect.NoError(t, err)
}

// crashOnFollow crashes a nested counter once Wait has seen its supervisor running.
type crashOnFollow struct{ *node.Node }

func (n crashOnFollow) Follow(ctx context.Context, since uint64, f func(supervisor.Event) error) error {
	_, _ = countUp.Call(ctx, n.Ref("app/sub", "a"), 0)
	return n.Node.Follow(ctx, since, f)
}

func TestWaitGivesNestedCrash(t *testing.T) {
	t.Parallel()
	h, err := supervisor.Ensure(t.Context(), crashOnFollow{startLocal(t, t.TempDir())}, nestedCounters("a"))
	expect.NoError(t, err)
	for range 2 { // the second call begins after the stop
		expect.Error(t, h.Wait(bounded(t, await.Timeout)), `"sub/a"`, "the parser has a bug")
	}
}

func TestWaitGivesDiskFailure(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
		var failing atomic.Bool
		n := node.StartLocalOnDisk(t, localCounter(), func() error {
			if failing.Load() {
				return cause
			}
			return nil
		})
		h, err := supervisor.Ensure(t.Context(), n, nestedCounters("a"))
		expect.NoError(t, err)
		failing.Store(true)
		_, _ = countUp.Call(t.Context(), n.Ref("app/sub", "a"), 1)
		if err := h.Wait(bounded(t, await.Timeout)); !errors.Is(err, cause) || strings.Contains(err.Error(), "`supnode") {
			t.Errorf("Wait returned %q, want %q and no command", err, cause)
		}
	}
}

func TestLocalNodeStartsOnSlowDisk(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	wantCount(t, node.StartLocalOnDisk(t, localCounter(), func() error {
		time.Sleep(1500 * time.Millisecond) // the registration is repeated after a second
		return nil
	}), 1)
}

// pager blocks the report of a crash for longer than a lease.
type pager struct{ returned chan struct{} }

func (p pager) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "child failed") {
		time.Sleep(node.Config{}.WithDefaults().LeaseTTL + time.Second/2)
		poll.Notify(p.returned)
	}
	return len(line), nil
}

func TestBlockedLoggerRestartsNoOtherActor(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	captureLog(t) // to restore the default
	out := pager{make(chan struct{}, 1)}
	slog.SetDefault(slog.New(slog.NewTextHandler(out, nil)))
	n, ctx := startLocal(t, t.TempDir()), bounded(t, await.Timeout)
	h, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "app", Children: counters("crashing", "other")})
	expect.NoError(t, err)
	_, _ = countUp.Call(ctx, n.Ref("app", "crashing"), 0)
	_, err = countUp.Call(ctx, n.Ref("app", "crashing"), 1)
	expect.NoError(t, err)
	await.True(t, "the logger has returned", func() bool { return len(out.returned) > 0 })
	if other, err := h.Child(ctx, "other"); err != nil || other.LastExit != nil {
		t.Errorf("the other actor has exited with %+v: %v", other.LastExit, err)
	}
}

func TestActorRestartsWhileLoggerIsBlocked(t *testing.T) {
	captureLog(t) // to restore the default
	unread, out := io.Pipe()
	defer unread.Close()
	n, ctx := startLocal(t, t.TempDir()), bounded(t, await.Timeout)
	_, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "app", Children: counters("runs")})
	expect.NoError(t, err)
	slog.SetDefault(slog.New(slog.NewTextHandler(out, nil)))
	_, _ = countUp.Call(ctx, n.Ref("app", "runs"), 0)
	_, err = countUp.Call(ctx, n.Ref("app", "runs"), 1)
	expect.NoError(t, err)
}

// startHandler returns an actor on a local node that answers countUp with the result of handle.
func startHandler(t *testing.T, handle func(*actor.Context) error) actor.Ref {
	t.Helper()
	b := actor.New("counter", func(*actor.Context, struct{}) (int, error) { return 0, nil })
	actor.OnCall(b, countUp, func(c *actor.Context, _, _ int) (int, error) { return 0, handle(c) })
	n, err := node.StartLocal(t.Context(), t.TempDir(), b)
	expect.NoError(t, err)
	t.Cleanup(func() { n.Close() })
	_, err = supervisor.Ensure(t.Context(), n, supervisor.Options{Name: "app", Children: counters("a")})
	expect.NoError(t, err)
	return n.Ref("app", "a")
}

func TestLoggerOfActorCanBecomeTheDefault(t *testing.T) {
	logged := captureLog(t)
	ref := startHandler(t, func(c *actor.Context) error {
		slog.SetDefault(c.Logger())
		slog.Info("hello")
		return nil
	})
	_, err := countUp.Call(t.Context(), ref, 1)
	expect.NoError(t, err)
	awaitText(t, logged, "msg=hello supervisor=app child=a")
}

func TestKeyedCallOnLocalNodeEndsBeforeItsCaller(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	var expired atomic.Bool
	ref := startHandler(t, func(c *actor.Context) error {
		return poll.Until(c, func() (bool, error) {
			deadline, ok := c.CallerDeadline()
			expired.Store(ok && time.Now().After(deadline))
			return false, nil
		})
	})
	ctx := node.WithIdempotencyKey(t.Context(), "once")
	_, _ = countUp.Call(ctx, ref, 1)
	_, err := countUp.Call(ctx, ref, 1) // the recorded outcome does not depend on the speed of the disk
	expect.Error(t, err, "4.9s")
	await.True(t, "the caller's deadline has passed", expired.Load)
}

func TestProblemsOfLocalNodeNameNoCommand(t *testing.T) {
	t.Parallel()
	n := startLocal(t, t.TempDir())
	wantCount(t, n, 1)
	_, _ = countUp.Call(t.Context(), n.Ref("app", "runs"), 0)
	awaitText(t, func() string { return fmt.Sprint(n.Problems(t.Context())) }, "see the program's log")
}
