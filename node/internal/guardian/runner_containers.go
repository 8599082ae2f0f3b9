//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"sync"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"golang.org/x/sys/unix"
)

// initOf is containerInit for callers outside the event loop.
func (r *Runner) initOf(t *task) int {
	r.mu.Lock()
	conmon := t.process.pid
	r.mu.Unlock()
	return containerInit(conmon)
}

// containerEnded reports whether a container has lost conmon or its first process. The kernel marks
// that process as exiting before it kills the others, so this is known before the guardian reports it.
func (r *Runner) containerEnded(t *task) bool {
	init, found := proc.ReadStat(r.initOf(t))
	return !found || init.Exiting()
}

// owns reports whether a process belongs to a task. A program that Exec runs in a container is no
// descendant of the guardian, so it is recognized by its PID namespace.
func (r *Runner) owns(t *task, pid int) bool {
	if owner := r.owner(pid); owner != nil {
		return owner == t
	}
	theirs, err := os.Readlink(proc.Path(pid, "ns/pid"))
	ours, _ := os.Readlink(proc.Path(r.initOf(t), "ns/pid"))
	return err == nil && theirs == ours && t.isContainer()
}

// signalContainer signals a container's program or its process group. It bypasses conmon and the init
// process, which forward only some signals.
func (r *Runner) signalContainer(t *task, s unix.Signal, main bool) {
	pid := t.containerMain()
	if pid == 0 {
		return
	}
	if main || unix.Kill(-pid, s) != nil {
		_ = unix.Kill(pid, s)
	}
	if suspends(s) && proc.NamespacePID(pid) != 1 { // catatonit, Podman's init, blocks these signals in its program
		r.background(func() {
			if err := proc.UnblockHandled(pid, s); err != nil {
				r.config.Logger.Warn("cannot unblock a signal in a container; set init: false",
					"child", t.spawn.Key.String(), "signal", s, "error", err)
			}
		})
	}
}

// inContainer calls dial in the network namespace of a container that has its own.
func (r *Runner) inContainer(t *task, dial func() (*net.TCPConn, error)) (conn *net.TCPConn, err error) {
	namespace, err := os.Open(proc.Path(r.initOf(t), "ns/net"))
	if err != nil {
		return nil, podman.ErrNotRunning
	}
	defer namespace.Close()
	enterErr := inNetwork(namespace, func() { conn, err = dial() })
	return conn, cmp.Or(enterErr, err)
}

func (r *Runner) containerID(spawn agent.Spawn) podman.ID {
	return podman.IDOf(r.config.NodeID, spawn.Key, spawn.Inc)
}

// prepareExec runs in the event loop, and prepares to enter a container (see podman.Exec). The caller must
// call the returned function exactly once, because a pause waits for it.
func (t *task) prepareExec(in *cgroup.Group) func(context.Context, podman.Process) (int, error) {
	conmon := t.process.pid
	group, err := openCgroup(in)
	t.process.entering.Add(1)
	return func(ctx context.Context, p podman.Process) (int, error) {
		p.Forked = sync.OnceFunc(func() { t.process.entering.Add(-1) })
		defer p.Forked()
		if err != nil {
			return 0, err
		}
		defer group.Close()
		return podman.Exec(ctx, conmon, group, p)
	}
}

// openCgroup returns a descriptor of a cgroup that outlives its task, or nil if g is nil.
func openCgroup(g *cgroup.Group) (*os.File, error) {
	switch {
	case g == nil:
		return nil, nil
	case g.Frozen(): // the fork would block
		return nil, errors.New("the command's cgroup is frozen")
	}
	fd, err := unix.FcntlInt(uintptr(g.FD()), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), "cgroup"), nil
}
