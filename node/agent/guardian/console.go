//go:build linux

package guardian

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/console"
	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

var (
	errNotRunning = errors.New("the child is starting, stopping or moving; try again in a moment")
	errChildEnded = errors.New("the child has stopped, which ends the program")
	errRestarting = errors.New("the node is restarting, which ends the program")
)

// A guest is a program that runs in the context of a task on behalf of a client. The event loop owns it.
type guest struct {
	number uint64 // ID in guardian messages
	spawn  wire.Spawn
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when the guardian has none of its processes
	status int
	err    error
}

// Exec runs a program in the context of an incarnation, within its limits, and returns its exit status
// as a shell would. The program is killed when ctx is done, when the incarnation exits or is fenced,
// and before a restart in place.
//
// The guardian runs it like a probe. In a container it shares the PID namespace instead, so the kernel
// kills it with the container.
func (r *Runner) Exec(ctx context.Context, k sup.Key, inc sup.Incarnation, q console.ExecRequest, s console.Streams) (status int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g := &guest{cancel: cancel, done: make(chan struct{})}
	var c *task
	var enter func(context.Context, podman.Process) (int, error)
	r.inLoop(func() {
		found := r.findTask(k, inc)
		if found == nil || found.phase != runs || found.launching() || r.loop.freezing {
			return
		}
		r.interruptPause(found, "was entered with exec")
		r.loop.last++
		c, g.number = found, r.loop.last
		r.loop.guests[g.number] = g
		if c.isContainer() {
			enter = c.prepareExec()
		}
	})
	if c == nil {
		return 0, errNotRunning
	}
	defer r.inLoop(func() { delete(r.loop.guests, g.number) })
	var env []string
	if q.Terminal != nil && q.Terminal.Type != "" {
		env = []string{"TERM=" + q.Terminal.Type}
	}
	if enter == nil {
		status, err = r.execOnHost(ctx, c, g, q.Command, env, s)
	} else if s.Terminal {
		status, err = enter(ctx, podman.Process{Args: q.Command, Env: env, Terminal: s.Files[0], Resized: s.Resized})
	} else {
		status, err = enter(ctx, podman.Process{Args: q.Command, Pipes: s.Files[:]})
	}
	switch {
	case ctx.Err() != nil:
		return status, context.Cause(ctx)
	case enter != nil && (err != nil || status == 128+int(unix.SIGKILL)) && r.containerEnded(c):
		return status, errChildEnded
	case err != nil:
		return status, errors.New(c.spawn.Mask().Apply(err.Error()))
	}
	return status, nil
}

func (r *Runner) execOnHost(ctx context.Context, c *task, g *guest, command, env []string, s console.Streams) (int, error) {
	spawn, err := c.guestSpawn(r.config, command, env)
	if err != nil {
		return 0, err
	}
	err = errNotRunning
	r.inLoop(func() {
		if c.phase == runs && r.guardian != nil && !r.loop.leaving {
			r.interruptPause(c, "was entered with exec")
			spawn.ID, spawn.Of = g.number, c.number
			g.spawn = wire.Spawn{Path: spawn.Path, Dir: spawn.Dir}
			err = r.guardian.spawnWith(&spawn, s, c.cgroup)
		}
	})
	if err != nil {
		return 0, err
	}
	defer context.AfterFunc(ctx, func() {
		r.inLoop(func() {
			if r.loop.guests[g.number] == g && r.guardian != nil && !r.loop.leaving {
				r.send(wire.Order{Signal: &wire.Signal{ID: g.number, Signal: int(unix.SIGKILL)}}, -1)
			}
		})
	})()
	select {
	case <-g.done:
		return g.status, g.err
	case <-r.done:
		return 0, errChildEnded
	}
}

// guestSpawn derives the spawn request of a guest from that of its running task. It may block.
func (c *task) guestSpawn(config Config, command, env []string) (wire.Spawn, error) {
	p := c.program
	p.Command, p.Ready, p.Liveness, p.StdinOpen = command[0], nil, nil, false
	if strings.Contains(p.Command, "/") && !filepath.IsAbs(p.Command) {
		p.Command = filepath.Join("/", p.Dir, p.Command)
	}
	config.Logger = hclog.NewNullLogger() // the start has logged the same warnings
	p, config, err := c.bundles.locate(p, config)
	if err != nil {
		return wire.Spawn{}, err
	}
	p.Args = command[1:]
	spawn, _, err := p.prepare(config, c.spawn)
	spawn.Env = append(env, slices.DeleteFunc(spawn.Env, func(entry string) bool {
		return env != nil && strings.HasPrefix(entry, "TERM=")
	})...)
	spawn.Guest = true
	return spawn, err
}

// onGuestReport handles a report if it concerns a guest.
func (r *Runner) onGuestReport(msg wire.Report) {
	if s := msg.Started; s != nil && r.loop.guests[s.ID] != nil {
		if g := r.loop.guests[s.ID]; s.Refused {
			r.finishGuest(g, errNotRunning)
		} else if s.PID == 0 {
			r.finishGuest(g, errors.New(startFailure(*s, g.spawn)))
		}
	}
	if e := msg.Exit; e != nil && r.loop.guests[e.ID] != nil {
		g, status := r.loop.guests[e.ID], syscall.WaitStatus(e.Status)
		var err error
		if e.With && status.Signal() == syscall.SIGKILL {
			err = errChildEnded
		}
		g.status = shellStatus(status)
		r.finishGuest(g, err)
	}
}

func (r *Runner) finishGuest(g *guest, err error) {
	delete(r.loop.guests, g.number)
	g.err = err
	close(g.done)
}

// loseGuests finishes the guests of a dead guardian, whose processes have been killed.
func (r *Runner) loseGuests() {
	for _, g := range r.loop.guests {
		r.finishGuest(g, errChildEnded)
	}
}

// spawnWith is like spawn, with the streams of a console. Fd makes them blocking, as programs expect.
func (g *guardian) spawnWith(s *wire.Spawn, streams console.Streams, group *cgroup.Group) error {
	s.Streams, s.Terminal = true, streams.Terminal
	stdin, stdout, stderr := streams.Files[0], streams.Files[1], streams.Files[2]
	return g.spawn(s, &output{write: int(stdout.Fd())}, group, int(stdin.Fd()), int(stderr.Fd()))
}
