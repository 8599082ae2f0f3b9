package supnodetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

var reminders = supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "reminder"}}}

// reminder sets an alarm at its first start, and counts how often it fires.
func reminder(after time.Duration, fired *atomic.Int32) actor.Behavior {
	b := actor.New("reminder", func(c *actor.Context, _ struct{}) (int, error) {
		if c.Restored(new(int)) {
			return 0, nil
		}
		return 0, c.CheckpointWith(0, actor.SetAlarm("due", c.Now().Add(after), remind.With(0)))
	})
	actor.OnCast(b, remind, func(*actor.Context, int, int) error {
		fired.Add(1)
		return nil
	})
	return b
}

var remind = actor.DefineCast[int]("reminder.remind")

func expectAlarmAfter(t *testing.T, d time.Duration, fired *atomic.Int32) {
	t.Helper()
	time.Sleep(d - 5*time.Second)
	early := fired.Load()
	time.Sleep(10 * time.Second)
	if early != 0 || fired.Load() != 1 {
		t.Errorf("the alarm had fired %d times before its time and %d times after it, want 0 and 1", early, fired.Load())
	}
}

func TestAlarmOutlivesItsNodeInVirtualTime(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var fired atomic.Int32
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(reminder(3*time.Minute, &fired)))
		check(t, errorOf(supervisor.Ensure(t.Context(), c.Client(), reminders)))
		child, err := c.Node("n1").Child(t.Context(), supervisor.Key{Supervisor: "app", Child: "a"})
		check(t, err)
		c.Kill(child.Node)
		expectAlarmAfter(t, 3*time.Minute, &fired)
	})
}

func TestLocalNodeRunsInVirtualTime(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var fired atomic.Int32
		n, err := node.StartLocal(t.Context(), t.TempDir(), reminder(time.Minute, &fired))
		check(t, err)
		defer n.Close()
		check(t, errorOf(supervisor.Ensure(t.Context(), n, reminders)))
		expectAlarmAfter(t, time.Minute, &fired)
	})
}

// A channel that passes from one bubble to another, or to real time, crashes the process.
func TestVirtualAndRealTimeShareAProcess(t *testing.T) {
	t.Parallel()
	callRemotely := func(t *testing.T) {
		c := supnodetest.Start(t, 1, supnodetest.Agents(1), supnodetest.Behaviors(oldWallet()))
		startWallet(t, c.Node("n1"), "n1")
		for range 100 {
			check(t, errorOf(deposit.Call(timeoutContext(t), c.Node("a1").Ref("app", "a"), 0)))
		}
	}
	var tests sync.WaitGroup
	for i := range 3 {
		tests.Go(func() {
			t.Run(fmt.Sprint("virtual", i), func(t *testing.T) { supnodetest.VirtualTime(t, callRemotely) })
		})
	}
	t.Run("real", callRemotely)
	tests.Wait()
}

// One goroutine waits for the actor's lock while the other waits for the leader.
func TestConcurrentCheckpointsLetVirtualTimeAdvance(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		saved := make(chan error, 2)
		saver := actor.Func("saver", func(ctx context.Context, _ struct{}) error {
			for i := range cap(saved) {
				go func() { saved <- actor.From(ctx).Checkpoint(i) }()
			}
			<-ctx.Done()
			return nil
		})
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(saver))
		app := supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{{ID: "a", Behavior: "saver"}}}
		check(t, errorOf(supervisor.Ensure(t.Context(), c.Client(), app)))
		check(t, <-saved)
		check(t, <-saved)
	})
}
