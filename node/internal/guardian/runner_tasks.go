//go:build linux

package guardian

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	sup "github.com/supnode/supnode/supervisor"
)

// findTask returns the task of an incarnation, or nil.
func (r *Runner) findTask(k sup.Key, inc sup.Incarnation) *task {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tasks[id{k, inc}]
}

// allTasks returns the tasks in no particular order.
func (r *Runner) allTasks() []*task {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.tasks))
}

// sentTasks returns the tasks sent to the guardian, oldest first.
func (r *Runner) sentTasks() []*task {
	return slices.SortedFunc(maps.Values(r.loop.sentTasks), func(a, b *task) int { return cmp.Compare(a.number, b.number) })
}

// unsentTasks returns the tasks that have not been sent to the guardian.
func (r *Runner) unsentTasks() []*task {
	return slices.DeleteFunc(r.allTasks(), func(t *task) bool { return t.phase >= phaseSent })
}

// touch updates a task under the lock, if it exists, and queues it for the event loop.
func (r *Runner) touch(name id, note func(*task)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tasks[name]
	if t == nil {
		return
	}
	note(t)
	if !t.touched {
		t.touched = true
		r.touched = append(r.touched, t)
	}
	r.wakeLoop()
}

// wakeAt sets one of a task's timers to run applyRequests at the given instant.
func (r *Runner) wakeAt(t *task, timer **time.Timer, at agent.Instant) {
	stopTimer(*timer)
	if at != never {
		*timer = time.AfterFunc(time.Duration(at-boottime.Now()), func() { r.revisit(t) })
	}
}

// revisit makes the event loop run applyRequests for a task, without a new request.
func (r *Runner) revisit(t *task) { r.touch(t.id(), func(*task) {}) }

// wakeLoop wakes the event loop.
func (r *Runner) wakeLoop() {
	poll.Notify(r.wake)
}

// inLoop runs f in the event loop, unless the runner has closed.
func (r *Runner) inLoop(f func()) {
	done := make(chan struct{})
	select {
	case r.loop.calls <- func() { f(); close(done) }:
		<-done
	case <-r.done:
	}
}

// background runs finite work, for which Freeze waits.
func (r *Runner) background(f func()) {
	r.backgroundJobs.Add(1)
	r.work.Go(func() {
		defer r.backgroundJobs.Add(-1)
		f()
	})
}

// pump starts the goroutine that copies a command's output to its log. Freeze can stop it through
// outputGate.
func (r *Runner) pump(o *output) {
	o.gate = r.outputGate.RLocker()
	if o.stderr != nil {
		o.stderr.gate = o.gate
	}
	r.work.Go(o.pump)
}

// activeApps returns the apps whose accounts the tasks may use.
func (r *Runner) activeApps() map[sup.Name]bool {
	r.mu.Lock()
	tasks := slices.Collect(maps.Values(r.tasks))
	r.mu.Unlock()
	apps := map[sup.Name]bool{}
	for _, t := range tasks {
		p, _ := ParseProgram(t.spawn.Args) // the event loop owns t.program, and an invalid command does not start
		apps[cmp.Or(p.AccountOf, fsm.TopLevel(t.spawn.Key.Supervisor))] = true
	}
	return apps
}
