package clustertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// shell is a child that runs a script on a node.
func shell(id, on, script string) sup.ChildSpec {
	args, err := json.Marshal(map[string]any{"command": "/bin/sh", "args": []string{"-c", script}})
	if err != nil {
		panic(err)
	}
	return sup.ChildSpec{ID: sup.ChildID(id), Behavior: "exec", Args: []json.RawMessage{args}, Selector: sup.OnNode(sup.NodeName(on))}
}

// A command that exists on one of four nodes is placed there, at first and after each crash, and only
// the crashes are counted. The child waits while that node is down.
func TestRule_S18_StartFindsCapableNode(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 1, 3, func(cfg *node.Config) {
		if cfg.Name != "a3" {
			cfg.Exec.Allow = []string{"/nothing"}
		}
	})
	c.start("n1", "a1", "a2", "a3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	pool, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Name: "pool", Children: []sup.ChildSpec{sleeper("w")}, Selector: &sup.Selector{Kind: sup.SelectRoundRobin},
		Intensity: &sup.Intensity{MaxRestarts: 2, Within: sup.Of(time.Minute)}})
	if err != nil {
		t.Fatal(err)
	}
	for crashes := range uint64(3) {
		w, err := pool.Child(ctx, "w")
		if err != nil || w.Status != sup.StatusRunning || w.Node != "a3" || w.RestartCount != crashes {
			t.Fatalf("after %d crashes: %+v, %v", crashes, w.ChildInfo, err)
		}
		if crashes == 2 {
			break
		}
		if err := pool.SignalChild(ctx, "w", "SIGKILL"); err != nil {
			t.Fatal(err)
		}
		await.True(t, "it runs again", func() bool {
			again, err := pool.Child(ctx, "w")
			return err == nil && again.Status == sup.StatusRunning && again.Incarnation != w.Incarnation
		})
	}
	c.stop("a3")
	await.True(t, "it waits", func() bool {
		w, err := pool.Child(ctx, "w")
		return err == nil && w.Status == sup.StatusBackoff
	})
	c.start("a3")
	await.True(t, "it runs there again", func() bool {
		w, err := pool.Child(ctx, "w")
		return err == nil && w.Status == sup.StatusRunning && w.Node == "a3"
	})
}

// A manually stopped child stays stopped across a node loss and a leader change, until it is
// restarted.
func TestRule_S47_StoppedChildStaysDown(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
	leader := c.leader()
	pool, err := sup.Start(ctx, c.nodes[c.follower()], sup.Options{Name: "pool", Children: []sup.ChildSpec{sleeper("a"), sleeper("b")}, Selector: &sup.Selector{Kind: sup.SelectNode, Node: leader, Fallback: sup.SelectLeastLoaded}})
	if err != nil {
		t.Fatal(err)
	}
	if err := pool.StopChild(ctx, "a"); err != nil {
		t.Fatal(err)
	}
	c.stop(leader)
	at := c.follower()
	if pool, err = sup.Find(ctx, c.nodes[at], "pool"); err != nil {
		t.Fatal(err)
	}
	await.True(t, "b runs elsewhere", func() bool {
		b, err := pool.Child(ctx, "b")
		return err == nil && b.Status == sup.StatusRunning && b.Node != leader
	})
	a, err := pool.Child(ctx, "a")
	if err != nil || a.Status != sup.StatusStopped || a.LastExit.Reason != sup.ExitShutdown {
		t.Errorf("%+v, %v", a.ChildInfo, err)
	}
	if n, err := pool.CountChildren(ctx); err != nil || n.Specs != 2 || n.Active != 1 {
		t.Errorf("%+v, %v", n, err)
	}
	if _, err := pool.RestartChild(ctx, "a"); err != nil {
		t.Error(err)
	}
	if a, err = pool.Child(ctx, "a"); err != nil || a.Status != sup.StatusRunning || a.PID == 0 {
		t.Errorf("%+v, %v", a.ChildInfo, err)
	}
}

// A signal requested through any node reaches the command's main process, once per idempotency key.
func TestSignalsReachCommandWhereverItRuns(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 2, func(cfg *node.Config) { cfg.Behaviors = greeters() })
	c.start("n1", "a1", "a2")
	c.ready()
	ctx := bounded(t, await.Timeout)
	out := filepath.Join(t.TempDir(), "out")
	lines := func() int { text, _ := os.ReadFile(out); return strings.Count(string(text), "hup\n") }
	pool, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Name: "pool", Children: []sup.ChildSpec{
		shell("w", "a1", fmt.Sprintf(`trap "echo hup >> %[1]s" HUP; echo up >> %[1]s; while :; do sleep 0.01; done`, out)),
		{ID: "go", Behavior: "greeter"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	await.True(t, "its trap is set", func() bool { _, err := os.Stat(out); return err == nil })
	for i, at := range []sup.NodeName{"n1", "a1", "a2"} {
		there, err := sup.Find(ctx, c.nodes[at], "pool")
		if err != nil {
			t.Fatal(err)
		}
		once := node.WithIdempotencyKey(ctx, string("key of "+at))
		for range 3 {
			if err := there.SignalChild(once, "w", "hup"); err != nil {
				t.Errorf("at %s: %v", at, err)
			}
		}
		await.True(t, "the signal that was asked for at "+string(at), func() bool { return lines() >= i+1 })
	}
	if err := pool.SignalChild(ctx, "w", "SIGHUP"); err != nil {
		t.Error(err)
	}
	await.True(t, "the last signal", func() bool { return lines() == 4 })
	if err := pool.StopChild(ctx, "w"); err != nil {
		t.Error(err)
	}
	for _, x := range []struct {
		child  sup.ChildID
		signal string
		want   sup.Code
	}{{"w", "HUP", sup.CodeNotRunning}, {"go", "HUP", sup.CodeInvalidSpec}, {"none", "HUP", sup.CodeChildNotFound}, {"w", "SIGFOO", sup.CodeInvalidSpec}} {
		if err := pool.SignalChild(ctx, x.child, x.signal); code(err) != x.want {
			t.Errorf("%s to %s: %v, want %s", x.signal, x.child, err, x.want)
		}
	}
	if err := pool.SignalChild(ctx, "w", "HUP"); !errors.As(err, new(*sup.NotRunningError)) {
		t.Errorf("%v", err)
	}
}

// AtOnce kills a child that ignores the stop signal, even if a stop is already in progress.
func TestRule_S48_KillDuringGracefulStop(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0, nil)
	c.start("n1")
	c.ready()
	ctx := bounded(t, await.Timeout)
	up := filepath.Join(t.TempDir(), "up")
	deaf := shell("deaf", "n1", `trap "" TERM; echo up > `+up+`; while :; do sleep 0.01; done`)
	deaf.ShutdownTimeout = new(sup.Duration)
	*deaf.ShutdownTimeout = sup.Infinity
	pool, err := sup.Start(ctx, c.nodes["n1"], sup.Options{Name: "pool", Children: []sup.ChildSpec{deaf}})
	if err != nil {
		t.Fatal(err)
	}
	await.True(t, "its trap is set", func() bool { _, err := os.Stat(up); return err == nil })
	patient := make(chan error, 1)
	go func() { patient <- pool.StopChild(ctx, "deaf") }()
	await.True(t, "it is being stopped", func() bool {
		ch, err := pool.Child(ctx, "deaf")
		return err == nil && ch.Status == sup.StatusStopping
	})
	if err := pool.StopChild(reqctx.WithAtOnce(ctx), "deaf"); err != nil {
		t.Error(err)
	}
	if err := <-patient; err != nil {
		t.Error(err)
	}
	if ch, err := pool.Child(ctx, "deaf"); err != nil || ch.Status != sup.StatusStopped || ch.LastExit.Detail != "killed at once" {
		t.Errorf("%+v %v", ch.ChildInfo, err)
	}
}
