package node_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestLogShowsEveryRunThatDoesNotSucceed(t *testing.T) {
	billing := actor.Func("billing", func(ctx context.Context, hours int) error {
		if hours < 0 {
			return errors.New("declined")
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(hours) * time.Hour):
		}
		return nil
	})
	for name, c := range map[string]struct {
		behavior         string
		arg              any
		byEnsure, byRuns string
	}{
		"success":     {"billing", 0, "", ""},
		"error":       {"billing", -1, "", `status=failed scheduled_at=2000-01-01T00:01:00Z reason="failed with an error"`},
		"timeout":     {"billing", 1, "", "status=timed_out"},
		"unknown":     {"biling", 0, "until a node registers", "scheduled run cannot start"},
		"undecodable": {"billing", "one", "correct its arguments", "status=failed"},
	} {
		logged := captureLog(t)
		synctest.Test(t, func(t *testing.T) {
			n, err := node.StartLocal(t.Context(), t.TempDir(), billing)
			expect.NoError(t, err)
			defer n.Close()
			schedule := &supervisor.Schedule{Cron: "1 0 * * *", Timeout: supervisor.Of(20 * time.Second)}
			o := supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{
				{ID: "invoices", Behavior: c.behavior, Args: supervisor.Args(c.arg), Schedule: schedule},
			}}
			for range 2 {
				_, err = supervisor.Ensure(t.Context(), n, o)
				expect.NoError(t, err)
			}
			early := logged()
			time.Sleep(2 * time.Minute)
			for text, want := range map[string]string{early: c.byEnsure, logged(): c.byRuns} {
				if want == "" && text != "" || want != "" && strings.Count(text, want) != 1 {
					t.Errorf("%s: want one line with %q in:\n%s", name, want, text)
				}
			}
		})
	}
}

func TestLogShowsTimesSkippedBehindALongRun(t *testing.T) {
	const warning = "skipped while an earlier run is still active"
	for name, c := range map[string]struct {
		overlap supervisor.OverlapPolicy
		runTime time.Duration
		want    int
	}{
		"a hung run skips times":       {supervisor.OverlapSkip, 1000 * time.Hour, 2}, // at 01:40 and 02:40
		"a hung run drops times":       {supervisor.OverlapWait, 1000 * time.Hour, 2},
		"shorter runs also skip times": {supervisor.OverlapSkip, 65 * time.Minute, 0},
	} {
		logged := captureLog(t)
		synctest.Test(t, func(t *testing.T) {
			n, err := node.StartLocal(t.Context(), t.TempDir(), actor.Func("export", func(ctx context.Context, _ struct{}) error {
				poll.Sleep(ctx, c.runTime)
				return nil
			}))
			expect.NoError(t, err)
			defer n.Close()
			job := supervisor.ChildSpec{ID: "a", Behavior: "export", Schedule: &supervisor.Schedule{Cron: "*/20 * * * *", Overlap: c.overlap}}
			_, err = supervisor.Ensure(t.Context(), n, supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{job}})
			expect.NoError(t, err)
			time.Sleep(3*time.Hour + 10*time.Minute)
			if got := strings.Count(logged(), warning); got != c.want {
				t.Errorf("%s: the log has %d warnings, want %d:\n%s", name, got, c.want, logged())
			}
		})
	}
}

func TestCreatingAScheduleLogsNoMissedRun(t *testing.T) {
	logged := captureLog(t)
	synctest.Test(t, func(t *testing.T) {
		slow := actor.New("slow", func(*actor.Context, struct{}) (*int, error) {
			time.Sleep(3 * time.Second) // no run begins until the supervisor has started
			return new(int), nil
		})
		job := actor.Func("job", func(context.Context, struct{}) error { return nil })
		n, err := node.StartLocal(t.Context(), t.TempDir(), slow, job)
		expect.NoError(t, err)
		defer n.Close()
		_, err = supervisor.Ensure(t.Context(), n, supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{
			{ID: "job", Behavior: "job", Schedule: &supervisor.Schedule{Every: supervisor.Of(time.Second)}},
			{ID: "slow", Behavior: "slow"},
		}})
		expect.NoError(t, err)
		time.Sleep(10 * time.Second)
		if text := logged(); text != "" {
			t.Errorf("creating a schedule logged:\n%s", text)
		}
	})
}

func TestLocalNodeFollowsALongDeadlineOfLeave(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{3 * time.Minute, math.MaxInt64} {
		checkLeaveWithin(t, timeout)
	}
}

func checkLeaveWithin(t *testing.T, timeout time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		var aborted error
		n, err := node.StartLocal(t.Context(), t.TempDir(), actor.Func("export", func(ctx context.Context, _ struct{}) error {
			<-ctx.Done()
			time.Sleep(time.Minute)
			aborted = actor.UntilKilled(ctx).Err()
			return nil
		}))
		expect.NoError(t, err)
		child := supervisor.ChildSpec{ID: "a", Behavior: "export", ShutdownTimeout: new(supervisor.Of(2 * time.Minute))}
		_, err = supervisor.Ensure(t.Context(), n, supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{child}})
		expect.NoError(t, err)
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		expect.NoError(t, errors.Join(n.Leave(ctx), aborted))
	})
}
