//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/supnode/supnode/internal/podman"
	"golang.org/x/sys/unix"
)

// prepareExec runs in the event loop, and prepares to enter a container (see podman.Exec). Its result must be called once.
func (c *task) prepareExec() func(context.Context, podman.Process) (int, error) {
	conmon := c.pid
	group, err := c.openCgroup()
	c.entering.Add(1)
	return func(ctx context.Context, p podman.Process) (int, error) {
		p.Forked = sync.OnceFunc(func() { c.entering.Add(-1) })
		defer p.Forked()
		if err != nil {
			return 0, err
		}
		defer group.Close()
		return podman.Exec(ctx, conmon, group, p)
	}
}

// openCgroup returns a descriptor that outlives the task, or nil if it has no cgroup.
func (c *task) openCgroup() (*os.File, error) {
	switch {
	case c.cgroup == nil:
		return nil, nil
	case c.cgroup.Frozen(): // the fork would block
		return nil, errors.New("the command's cgroup is frozen")
	}
	fd, err := unix.FcntlInt(uintptr(c.cgroup.FD()), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), "cgroup"), nil
}

// runContainerProbe runs a command probe in a container.
func (r *Runner) runContainerProbe(p *probe) {
	what := "liveness"
	if p.readiness {
		what = "ready"
	}
	tail := &outputTail{mask: p.task.spawn.Mask()}
	process := podman.Process{Args: p.schedule.spec.Command, Env: []string{envProbe + "=" + what}, Stdout: tail, Stderr: tail}
	ctx, cancel := context.WithCancel(r.probing(p.task))
	p.cancel = cancel
	run := p.task.prepareExec()
	r.probes.Add(1)
	r.background(func() {
		defer r.probes.Add(-1)
		defer cancel()
		var why string
		if status, err := run(ctx, process); err != nil {
			why = err.Error()
		} else if status != 0 {
			why = fmt.Sprint("exit status ", status)
		}
		if text := tail.String(); why != "" && text != "" {
			why += ": " + text
		}
		r.ended(p, why)
	})
}

// Write lets the tail collect the output of a probe directly.
func (w *outputTail) Write(p []byte) (int, error) {
	w.add(p)
	return len(p), nil
}
