package health

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// taskGrace is how long a failure may go without a successful retry before it is a problem.
	taskGrace = 15 * time.Second
	maxTasks  = 1000
)

// Tasks holds the failures of a node's background loops. It travels in their context, like a trace, because they
// belong to packages of every layer. The zero value is ready to use.
type Tasks struct {
	mu     sync.Mutex
	failed map[string]failure // by task
}

type failure struct {
	err   error
	since time.Time
	loop  context.Context
}

type tasksKey struct{}

// WithTasks returns a context whose loops report to t.
func WithTasks(ctx context.Context, t *Tasks) context.Context {
	return context.WithValue(ctx, tasksKey{}, t)
}

// TasksOf returns the argument of WithTasks, or nil.
func TasksOf(ctx context.Context) *Tasks {
	t, _ := ctx.Value(tasksKey{}).(*Tasks)
	return t
}

// Report records the result of a loop's latest attempt at a task, such as "remove dead containers". A failure
// lasts until the task is reported with nil or ctx is done. Viewers can read the error.
func Report(ctx context.Context, task string, err error) {
	t := TasksOf(ctx)
	if t == nil || ctx.Err() != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed == nil {
		t.failed = map[string]failure{}
	}
	t.forgetEnded()
	switch earlier, again := t.failed[task]; {
	case err == nil:
		delete(t.failed, task)
	case again:
		t.failed[task] = failure{err, earlier.since, ctx}
	case len(t.failed) < maxTasks:
		t.failed[task] = failure{err, time.Now(), ctx}
	}
}

func (t *Tasks) forgetEnded() {
	maps.DeleteFunc(t.failed, func(_ string, f failure) bool { return f.loop.Err() != nil })
}

// Problems finds the problems of the kind TaskFailing.
func (t *Tasks) Problems(now time.Time) (found []Problem) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetEnded()
	for _, task := range slices.Sorted(maps.Keys(t.failed)) {
		if f := t.failed[task]; now.Sub(f.since) >= taskGrace {
			found = append(found, Problem{Subject: task, Detail: fmt.Sprintf("cannot %s: %v", task, f.err)})
		}
	}
	return found
}
