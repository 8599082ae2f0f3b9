package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// The values of sup.BackupTask.Action.
const actionBackup, actionRestore = "backup", "restore"

var (
	errBackupCancelled  = errors.New("the backup was cancelled")
	errRestoreCancelled = errors.New("the restore was cancelled, so no volume was replaced")
	errPreempted        = errors.New("a restore has interrupted the backup")
	errTooLate          = errors.New("the restore is already replacing its volumes, so it cannot be cancelled; " +
		"afterwards, `supnode volumes bind` returns to the former copies")
)

// A queue runs backups, prunes and restores one at a time. Restores go first, and interrupt the others.
type queue struct {
	mu    sync.Mutex
	tasks []*task // the first one runs
}

// A task is an element of a queue, whose mutex guards it.
type task struct {
	sup.BackupTask
	turn      chan struct{} // closed when the task may run
	interrupt context.CancelCauseFunc
	committed bool // it can no longer be cancelled
}

func newBackupTask(name string) *task {
	return &task{BackupTask: sup.BackupTask{ID: newID(), Action: actionBackup, Name: fmt.Sprintf("%.300s", name)}}
}

// newRestoreTask gives a task the ID of its plan, so that a client can cancel its own restore and no other.
func newRestoreTask(q sup.RestoreRequest) *task {
	t := newBackupTask(q.Volume)
	t.Action = actionRestore
	if q.Plan != "" {
		t.ID = fmt.Sprintf("%.64s", q.Plan)
	}
	return t
}

func newID() string { return strings.ToLower(rand.Text()[:10]) }

// run waits for a task's turn and does its work. If the task fails after an interruption, run returns the cause.
func (q *queue) run(ctx context.Context, t *task, work func(context.Context) error) error {
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	t.Since, t.turn, t.interrupt = time.Now().UTC(), make(chan struct{}), interrupt
	q.add(t)
	defer q.remove(t)
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.turn:
	}
	err := work(ctx)
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		return cause
	}
	return err
}

func (q *queue) add(t *task) {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := len(q.tasks)
	if at == 0 {
		close(t.turn)
	} else if t.Action == actionRestore {
		for at > 1 && q.tasks[at-1].Action != actionRestore {
			at--
		}
		if running := q.tasks[0]; running.Action != actionRestore {
			running.interrupt(errPreempted)
		}
	}
	q.tasks = slices.Insert(q.tasks, at, t)
}

func (q *queue) remove(t *task) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.tasks, t)
	q.tasks = slices.Delete(q.tasks, i, i+1)
	if i == 0 && len(q.tasks) > 0 {
		close(q.tasks[0].turn)
	}
}

// commit keeps a task from being cancelled. It fails if ctx, which run has passed to the work, is already done.
func (q *queue) commit(ctx context.Context, t *task) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	err := context.Cause(ctx)
	t.committed = err == nil
	return err
}

// cancel interrupts the tasks with an ID, or all if it is empty, and returns them. It does not wait for their end.
// It fails if one of them is committed.
func (q *queue) cancel(id string) (cancelled []sup.BackupTask, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, t := range q.tasks {
		switch {
		case id != "" && id != t.ID:
			continue
		case t.committed:
			err = errTooLate
			continue
		case t.Action == actionRestore:
			t.interrupt(errRestoreCancelled)
		default:
			t.interrupt(errBackupCancelled)
		}
		t.Cancelled = true
		cancelled = append(cancelled, q.describe(i))
	}
	if err != nil && len(cancelled) > 0 {
		err = fmt.Errorf("%w. The tasks that waited for it were cancelled", err)
	}
	return cancelled, err
}

// list describes the tasks in the order in which they run.
func (q *queue) list() (all []sup.BackupTask) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range q.tasks {
		all = append(all, q.describe(i))
	}
	return all
}

func (q *queue) describe(i int) sup.BackupTask {
	t := q.tasks[i].BackupTask
	t.Waiting = i > 0
	return t
}
