//go:build linux

package guardian

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// forkThreads is the number of threads that commands are spread over.
const forkThreads = 16

// forkThread is a thread that only forks commands. The kernel keeps one list of children per thread.
// Orphans join the main thread's list, and a sibling created with CLONE_PARENT joins its creator's.
// Both lists are read after every exit, and using several threads keeps them short.
type forkThread struct {
	children *ownChildren
	jobs     chan func()
	done     chan struct{}
}

func startForkThread() (t *forkThread, err error) {
	t = &forkThread{jobs: make(chan func()), done: make(chan struct{})}
	go t.serve()
	t.run(func() { t.children, err = openOwnChildren(unix.Gettid()) })
	return t, err
}

// serve never returns, because PDEATHSIG fires when the forking thread exits.
func (t *forkThread) serve() {
	runtime.LockOSThread()
	raisePriority()
	for job := range t.jobs {
		job()
		t.done <- struct{}{}
	}
}

// run calls job on the thread and waits for it.
func (t *forkThread) run(job func()) {
	t.jobs <- job
	<-t.done
}

// thread returns the index of the thread that forks a command and its probes.
func (m commandMark) thread() int { return int(m / 2 % forkThreads) }
