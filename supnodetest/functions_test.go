package supnodetest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

// startFunction runs b as the child app/job of a new cluster.
func startFunction(t *testing.T, servers int, b actor.Behavior, spec supervisor.ChildSpec) (*supnodetest.Cluster, *supervisor.Handle) {
	c := supnodetest.Start(t, servers, supnodetest.Behaviors(b))
	spec.ID, spec.Behavior = "job", b.Name()
	app, err := supervisor.Ensure(t.Context(), c.Node("n1"), supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{spec}})
	check(t, err)
	return c, app
}

func TestUntilKilledOutlastsOnlyAGracefulStop(t *testing.T) {
	for ending, want := range map[string]time.Duration{"stop": 5 * time.Second, "kill": 0, "lost lease": 0} {
		supnodetest.VirtualTime(t, func(t *testing.T) {
			type key struct{}
			extra := make(chan time.Duration, 1)
			c, app := startFunction(t, 3, actor.Func("job", func(ctx context.Context, _ struct{}) error {
				ctx, cancel := context.WithCancel(context.WithValue(ctx, key{}, true))
				defer cancel()
				work, cancel := context.WithCancel(actor.UntilKilled(ctx))
				defer cancel()
				if work.Value(key{}) == nil || actor.From(work) == nil {
					t.Error("the context has lost its values")
				}
				<-ctx.Done()
				stopped := time.Now()
				<-work.Done()
				extra <- time.Since(stopped)
				return nil
			}), supervisor.ChildSpec{Selector: supervisor.OnNode("n2")})
			switch ending {
			case "stop":
				check(t, app.StopChild(t.Context(), "job"))
			case "kill":
				c.Kill("n2")
			default:
				c.CutOff("n2")
			}
			if got := <-extra; got != want {
				t.Errorf("%s: the job had %s more, want %s", ending, got, want)
			}
		})
	}
}

func awaitRun(t *testing.T, c *supnodetest.Cluster, app *supervisor.Handle) supervisor.Run {
	t.Helper()
	var info supervisor.ScheduleInfo
	c.Wait("a run has finished", func() bool {
		info, _ = app.Schedule(t.Context(), "job")
		return info.LastRun != nil
	})
	return *info.LastRun
}

func TestOutcomesOfScheduledFunction(t *testing.T) {
	job := actor.Func("job", func(ctx context.Context, action string) error {
		switch action {
		case "fail":
			return errors.New("no database")
		case "panic":
			panic("a bug")
		case "overrun", "be stopped":
			<-ctx.Done()
		}
		return nil
	})
	for action, want := range map[any]string{
		"return": "succeeded 1", "fail": "failed 2", "panic": "failed 2", 7: "failed 2", "overrun": "timed_out 1", "be stopped": "cancelled 1",
	} {
		supnodetest.VirtualTime(t, func(t *testing.T) {
			due := time.Now().Add(10 * time.Second).Truncate(time.Second)
			c, app := startFunction(t, 1, job, supervisor.ChildSpec{
				Args: supervisor.Args(action), Backoff: &supervisor.Backoff{Initial: supervisor.Of(time.Second)},
				Schedule: &supervisor.Schedule{At: due.Format(time.RFC3339), Retries: 1, Timeout: supervisor.Of(5 * time.Second)},
			})
			if action == "be stopped" {
				awaitStatus(t, c, "app", "job", supervisor.StatusRunning)
				check(t, app.StopChild(t.Context(), "job"))
			}
			if run := awaitRun(t, c, app); fmt.Sprint(run.Status, " ", run.Attempts) != want || !run.ScheduledAt.Equal(due) {
				t.Errorf("%v: got %+v, want %s", action, run, want)
			}
		})
	}
}

func TestLocalRunWaitsUntilTheLastHasReturned(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		const overrun = 20 * time.Second // beyond the timeout, the kill and the lease
		starts := make(chan time.Time, 10)
		n, err := node.StartLocal(t.Context(), t.TempDir(), actor.Func("job", func(context.Context, struct{}) error {
			starts <- time.Now()
			if len(starts) == 1 {
				time.Sleep(overrun)
			}
			return nil
		}))
		check(t, err)
		defer n.Close()
		schedule := &supervisor.Schedule{Every: supervisor.Of(3 * time.Second), Timeout: supervisor.Of(time.Second)}
		check(t, errorOf(supervisor.Ensure(t.Context(), n, supervisor.Options{
			Name: "app", Children: []supervisor.ChildSpec{{ID: "job", Behavior: "job", Schedule: schedule}},
		})))
		time.Sleep(overrun + 10*time.Second)
		if len(starts) < 2 {
			t.Fatal("there was no second run")
		}
		if first, second := <-starts, <-starts; second.Sub(first) < overrun {
			t.Errorf("the second run began %s after the first", second.Sub(first))
		}
	})
}

func TestMessagesStartNoRun(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		note, finish := actor.DefineCast[int]("job.note"), actor.DefineCall[int, int]("job.finish")
		var notes atomic.Int64
		job := actor.New("job", func(c *actor.Context, _ struct{}) (int, error) {
			if c.ScheduledAt().IsZero() { // the sender
				return 0, c.CheckpointWith(0, actor.Send(c.Ref("app", "job"), note.With(0)))
			}
			c.PassivateAfter(time.Millisecond)
			return 0, nil
		})
		actor.OnCast(job, note, func(*actor.Context, int, int) error {
			notes.Add(1)
			return nil
		})
		actor.OnCall(job, finish, func(c *actor.Context, _, _ int) (int, error) {
			defer c.Stop(nil)
			return 0, c.SetAlarm("later", c.Now().Add(time.Second), note.With(0))
		})
		c, app := startFunction(t, 1, job, supervisor.ChildSpec{Schedule: &supervisor.Schedule{Cron: "@yearly"}})
		ctx, ref := t.Context(), c.Node("n1").Ref("app", "job")
		check(t, errorOf(app.ControlSchedule(ctx, "job", supervisor.ScheduleRun)))
		time.Sleep(3 * time.Second) // an ordinary actor would passivate
		check(t, errorOf(finish.Call(ctx, ref, 0)))
		first := awaitRun(t, c, app)

		check(t, errorOf(app.StartChild(ctx, supervisor.ChildSpec{ID: "sender", Behavior: "job"})))
		expect.Error(t, errorOf(finish.Call(ctx, ref, 0)), "idle")
		expect.Error(t, note.Cast(ctx, ref.OrStart(), 0), "scheduled")
		if info, _ := app.Schedule(ctx, "job"); first.Status != supervisor.RunSucceeded || len(info.Runs) != 1 || notes.Load() > 0 {
			t.Fatalf("%d messages were handled in the runs %+v", notes.Load(), info.Runs)
		}
		check(t, errorOf(app.ControlSchedule(ctx, "job", supervisor.ScheduleRun)))
		awaitCount(c, "the alarm and the message arrive", &notes, 2)
	})
}

func TestMessageFailsOnlyIfNoRunWillCome(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		note := actor.DefineCast[int]("job.note")
		job := actor.Func("job", func(ctx context.Context, a struct{ Sends bool }) error {
			if !a.Sends {
				return nil
			}
			c := actor.From(ctx)
			return c.CheckpointWith(0, actor.Send(c.Ref("app", "job"), note.With(0)))
		})
		sender := supervisor.ChildSpec{ID: "sender", Behavior: "job", Restart: supervisor.Transient, Args: supervisor.Args(struct{ Sends bool }{true})}
		for in, failing := range map[time.Duration]bool{time.Minute: true, 24 * time.Hour: false} {
			due := time.Now().Add(in).UTC().Format(time.RFC3339)
			c, app := startFunction(t, 1, job, supervisor.ChildSpec{Schedule: &supervisor.Schedule{At: due}})
			time.Sleep(2 * time.Minute)
			check(t, errorOf(app.StartChild(t.Context(), sender)))
			time.Sleep(5 * time.Second) // the message is sent, and the leader arms the schedule
			messages, err := c.Client().Alarms(t.Context(), supervisor.Key{Supervisor: "app"}, false)
			if len(messages) != 1 || (messages[0].Attempts > 0) != failing {
				t.Errorf("with a run at %s, the messages are %+v: %v", due, messages, err)
			}
		}
	})
}

func TestMonitorRevertsFunctionThatFailsAfterItsStart(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		spec := supervisor.ChildSpec{ID: "job", Behavior: "job", Update: &supervisor.Update{Monitor: new(supervisor.Of(time.Second))}}
		c, app := startFunction(t, 1, endingFunc(), spec)
		spec.Args = supervisor.Args(ending{50 * time.Millisecond, "no such queue"})
		expect.Error(t, errorOf(app.Apply(t.Context(), supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{spec}})), "no such queue", "reverted")
		awaitStatus(t, c, "app", "job", supervisor.StatusRunning)
	})
}

// ending says when and how endingFunc returns. The zero value lets it run for an hour.
type ending struct {
	After time.Duration
	Error string
}

func endingFunc() actor.Behavior {
	return actor.Func("job", func(ctx context.Context, e ending) error {
		select {
		case <-ctx.Done():
		case <-time.After(cmp.Or(e.After, time.Hour)):
		}
		if e.Error == "" {
			return nil
		}
		return errors.New(e.Error)
	})
}

func TestWaitBlamesNoUnrelatedCrash(t *testing.T) {
	old := supervisor.ChildSpec{ID: "once", Behavior: "job", Restart: supervisor.Temporary, Args: supervisor.Args(ending{time.Second, "unrelated"})}
	recent := old
	recent.Args = supervisor.Args(ending{9 * time.Second, "unrelated"})
	nested := supervisor.ChildSpec{ID: "sub", Supervisor: &supervisor.Spec{Children: []supervisor.ChildSpec{recent}}}
	for _, crashing := range []supervisor.ChildSpec{old, nested} {
		supnodetest.VirtualTime(t, func(t *testing.T) {
			c := supnodetest.Start(t, 1, supnodetest.Behaviors(endingFunc()))
			app, err := supervisor.Ensure(t.Context(), c.Node("n1"), supervisor.Options{
				Name: "app", Intensity: supervisor.NoRestarts,
				Children: []supervisor.ChildSpec{crashing, {ID: "main", Behavior: "job", Args: supervisor.Args(ending{After: 10 * time.Second})}},
			})
			check(t, err)
			for range 2 { // the second call begins after the stop
				if text := app.Wait(timeoutContext(t)).Error(); !strings.Contains(text, "gave up") || strings.Contains(text, "unrelated") {
					t.Errorf("%s: %s", crashing.ID, text)
				}
			}
		})
	}
}

func TestRebalanceFromGo(t *testing.T) {
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c, app := startFunction(t, 3, endingFunc(), supervisor.ChildSpec{Count: new(6), Selector: supervisor.LeastLoaded})
		ctx, n := t.Context(), c.Node("n1")
		for _, rebalance := range []func(context.Context, supervisor.RebalanceOptions) ([]supervisor.Move, error){n.Rebalance, c.Client().Rebalance} {
			check(t, errorOf(n.Drain(ctx, "n3")))
			check(t, n.Undrain(ctx, "n3"))
			time.Sleep(time.Second) // the moved children start
			expect.Error(t, errorOf(rebalance(ctx, supervisor.RebalanceOptions{Max: -1})), "max")
			for i, o := range []supervisor.RebalanceOptions{{DryRun: true, Max: 1}, {}} {
				if moves, err := rebalance(ctx, o); len(moves) != i+1 {
					t.Fatalf("%+v moves %v: %v", o, moves, err)
				}
			}
			c.Wait("n3 has two children", func() bool {
				info, _ := app.Stats(ctx)
				return info.ChildrenByNode["n3"] == 2
			})
		}
	})
}
