package backup

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// enqueue runs a task in the background, and returns once it runs or waits.
func enqueue(t *testing.T, q *queue, task *task, work func(context.Context) error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- q.run(t.Context(), task, work) }()
	synctest.Wait()
	return result
}

func untilInterrupted(ctx context.Context) error {
	<-ctx.Done()
	return errors.New("restic was killed")
}

func expectTasks(t *testing.T, q *queue, want string) {
	t.Helper()
	synctest.Wait()
	got := ""
	for _, task := range q.list() {
		got += fmt.Sprintf("[%s %s, waiting %t]", task.Action, task.Name, task.Waiting)
	}
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestRestoresGoFirstAndAreCancelledByTheirPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q queue
		restore := func(name string) <-chan error {
			return enqueue(t, &q, newRestoreTask(sup.RestoreRequest{Volume: name, Plan: "plan-" + name}), untilInterrupted)
		}
		a, b := enqueue(t, &q, newBackupTask("a"), untilInterrupted), enqueue(t, &q, newBackupTask("b"), untilInterrupted)
		c, d := restore("c"), restore("d")
		expectTasks(t, &q, "[restore c, waiting false][restore d, waiting true][backup b, waiting true]")

		_, err := q.cancel("plan-d")
		expect.NoError(t, err)
		expectTasks(t, &q, "[restore c, waiting false][backup b, waiting true]")
		if all, err := q.cancel(""); len(all) != 2 || err != nil {
			t.Errorf("got %v, %v", all, err)
		}
		expectTasks(t, &q, "")
		for result, want := range map[<-chan error]error{a: errPreempted, b: errBackupCancelled, c: errRestoreCancelled, d: errRestoreCancelled} {
			if err := <-result; err != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestClientsWithTheSamePlanCancelOnlyTheirOwnRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q queue
		var id string
		for _, client := range []string{"first", "second"} {
			id, _ = identifyPlan("1f3a", "")
			enqueue(t, &q, newRestoreTask(sup.RestoreRequest{Volume: client, Plan: id}), untilInterrupted)
		}
		_, err := q.cancel(id)
		expect.NoError(t, err)
		expectTasks(t, &q, "[restore first, waiting false]")

		if got, err := identifyPlan("1f3a", id); got != id || err != nil {
			t.Errorf("confirming %s returned %s, %v", id, got, err)
		}
		if _, err := identifyPlan("77c0", id); err == nil {
			t.Error("a plan that has changed was accepted")
		}
	})
}

func TestRestoreIsEitherCancelledOrCommitted(t *testing.T) {
	for _, cancelFirst := range []bool{true, false} {
		var q queue
		var refusal error
		task := newRestoreTask(sup.RestoreRequest{All: true})
		err := q.run(t.Context(), task, func(ctx context.Context) error {
			if cancelFirst {
				_, refusal = q.cancel("")
				return q.commit(ctx, task)
			}
			expect.NoError(t, q.commit(ctx, task))
			_, refusal = q.cancel("")
			return ctx.Err()
		})
		if (err == errRestoreCancelled) != cancelFirst || (refusal == errTooLate) == cancelFirst {
			t.Errorf("cancelled first is %t: the restore returned %v, and the cancellation %v", cancelFirst, err, refusal)
		}
	}
}

func TestCancelledBackupDoesNotBeginAgainAtOnce(t *testing.T) {
	for _, wasDue := range []bool{true, false} {
		w := newWorld(t)
		l := w.workingLeader()
		if w.succeed("state"); !wasDue {
			w.succeed("prune")
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(errBackupCancelled)
		err := l.perform(ctx, repository{}, batchOf(w.State, w.target("prune"), nil))
		failure := w.target("prune").record.Failure
		if _, next := l.nextDue(); err != errBackupCancelled || next != nil || (failure != "") != wasDue {
			t.Errorf("was due is %t: got %v and the failure %q, and %+v is due", wasDue, err, failure, next)
		}
	}
}
