package node_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func TestSlowDiskDoesNotFillTheRestartWindow(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	const window = time.Second
	var slowWrites, runs atomic.Int32
	n := node.StartLocalOnDisk(t, actor.Func("poller", func(ctx context.Context, _ struct{}) error {
		runs.Add(1)
		actor.From(ctx).Restored(new(int))
		for began := time.Now(); time.Since(began) < window*3/2 && ctx.Err() == nil; {
			slowWrites.Store(1)
			_ = actor.From(ctx).Checkpoint(1) // it only occupies the disk
		}
		return errors.New("the upstream timed out")
	}), func() error {
		time.Sleep(time.Duration(slowWrites.Swap(0)) * window * 3 / 2)
		return nil
	})
	h, err := supervisor.Ensure(t.Context(), n, supervisor.Options{
		Name: "app", Intensity: &supervisor.Intensity{MaxRestarts: 1, Within: supervisor.Of(window)},
		Children: []supervisor.ChildSpec{{ID: "poller", Behavior: "poller"}},
	})
	expect.NoError(t, err)
	await.True(t, "the third restart", func() bool {
		if info, _ := h.Stats(t.Context()); info.Status == supervisor.StatusStopped {
			t.Fatal(h.Wait(t.Context()))
		}
		return runs.Load() > 3
	})
}

func TestEnsureDoesNotWarnOfOptionsThatAreBeingApplied(t *testing.T) {
	n, ctx := startLocal(t, t.TempDir()), t.Context()
	logged := captureLog(t)
	h, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "app", Children: counters("a", "b")})
	expect.NoError(t, err)
	next := supervisor.Options{Name: "app", Children: counters("a", "b")}
	for i := range next.Children {
		next.Children[i].Args = supervisor.Args(nil)
		next.Children[i].Update = &supervisor.Update{MinHealthyTime: supervisor.Of(time.Hour)}
	}
	var applying sync.WaitGroup
	applying.Go(func() { _, _ = h.Apply(ctx, next) }) // it is cancelled below
	await.True(t, "the rollout begins", func() bool {
		info, _ := h.Stats(ctx)
		return info.Rollout != nil
	})
	if _, err := supervisor.Ensure(ctx, n, next); err != nil || strings.Contains(logged(), "Ensure ignored") {
		t.Errorf("Ensure returned %v and logged:\n%s", err, logged())
	}
	expect.NoError(t, h.CancelRollout(ctx))
	applying.Wait()
	await.True(t, "Ensure warns of the options that were not applied", func() bool {
		_, err := supervisor.Ensure(ctx, n, next)
		return err == nil && strings.Contains(logged(), "Ensure ignored")
	})
}

func TestLogOfGivingUpBlamesNoUnrelatedCrash(t *testing.T) {
	logged, ctx := captureLog(t), t.Context()
	n, err := node.StartLocal(ctx, t.TempDir(), localCounter(), actor.Func("brief", func(context.Context, struct{}) error { return nil }))
	expect.NoError(t, err)
	defer n.Close()
	sub := supervisor.ChildSpec{ID: "sub", Supervisor: &supervisor.Spec{Children: counters("a")}}
	h, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "brief", Intensity: supervisor.NoRestarts, Children: []supervisor.ChildSpec{sub}})
	expect.NoError(t, err)
	_, _ = countUp.Call(ctx, n.Ref("brief/sub", "a"), 0) // it panics
	_, err = countUp.Call(bounded(t, await.Timeout), n.Ref("brief/sub", "a"), 1)
	expect.NoError(t, err)
	_, err = h.StartChild(ctx, supervisor.ChildSpec{ID: "main", Behavior: "brief"})
	expect.NoError(t, err)
	awaitText(t, logged, "supervisor=brief reason=max_restarts_exceeded\n")
}
