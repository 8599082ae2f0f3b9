//go:build linux

package daemon

import (
	"os"
	"runtime"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// ForkThreads is the number of threads that commands are spread over. A thread cannot undo no_new_privs, so the
// commands that need it have threads of their own, which come last.
const (
	ForkThreads                   = plainThreads + confinedThreads
	plainThreads, confinedThreads = 16, 4
)

// forkThread is a thread that only forks commands. The kernel keeps one list of children per thread.
// Orphans join the main thread's list, and a sibling created with CLONE_PARENT joins its creator's.
// Both lists are read after every exit, and using several threads keeps them short.
//
// The thread has its own descriptor table. The guardian holds a pidfd and possibly a notify socket
// per command, which every fork would otherwise copy and every exec close. Descriptors opened after
// the thread started are therefore invalid on it, unless they are passed through runWithFiles.
type forkThread struct {
	children *proc.ThreadChildren
	sockets  [2]int // a socket pair that carries descriptors to the thread
	jobs     chan func()
	done     chan struct{}
}

// startForkThreads starts all threads. They share a socket pair, so only one may be used at a time.
func startForkThreads() (threads [ForkThreads]*forkThread, err error) {
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return threads, os.NewSyscallError("socketpair", err)
	}
	// The Go runtime may use its poller on any thread, so those descriptors must exist before the
	// table is copied. The first timer creates them.
	time.Sleep(time.Nanosecond)
	for i := range threads {
		t := &forkThread{sockets: sockets, jobs: make(chan func()), done: make(chan struct{})}
		go t.serve()
		var tid int
		t.run(func() { tid = unix.Gettid() })
		t.children, err = proc.OpenThreadChildren(tid)
		if err != nil {
			return threads, err
		}
		threads[i] = t
	}
	return threads, nil
}

// serve never returns, because PDEATHSIG fires when the forking thread exits.
func (t *forkThread) serve() {
	runtime.LockOSThread()
	raisePriority()
	// The private table must not keep the listener and the lock open (P0). Before Linux 5.9 this
	// fails and the table stays shared, which is only slower.
	_ = unix.CloseRange(wire.FDControl, wire.FDEnd-1, unix.CLOSE_RANGE_UNSHARE)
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

// runWithFiles is like run, but gives job duplicates of fds that are valid until it returns.
func (t *forkThread) runWithFiles(fds []int, job func(fds []int) error) (err error) {
	if err := unix.Sendmsg(t.sockets[0], []byte{0}, unix.UnixRights(fds...), nil, 0); err != nil {
		return err
	}
	t.run(func() {
		var received []int
		_, received, err = wire.Receive(t.sockets[1], make([]byte, 1))
		defer wire.CloseAll(received)
		switch {
		case err != nil:
			panic(err) // the message is queued, and leaving it would misdirect the next command's output
		case len(received) < len(fds):
			err = unix.EMFILE
		default:
			err = job(received)
		}
	})
	return err
}

// threadOf returns the index of the thread that forks a command and its probes.
func threadOf(m mark.Command, s *wire.Spawn) int {
	if s.NoNewPrivs {
		return plainThreads + int(m/2%confinedThreads)
	}
	return int(m / 2 % plainThreads)
}
