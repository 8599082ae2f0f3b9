//go:build linux

package guardian

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Exec runs a program in the context of an incarnation, within its limits, and returns its exit status
// as a shell would. The program is killed when ctx is done, when the incarnation exits or is fenced,
// and before a restart in place.
//
// On the host, the guardian runs the program like a probe. In a container, the program joins the
// container's PID namespace instead, so the kernel kills it with the container.
func (r *Runner) Exec(
	ctx context.Context, k sup.Key, inc sup.Incarnation, q console.ExecRequest, s console.Streams,
) (status int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g := &guest{cancel: cancel, done: make(chan struct{})}
	var t *task
	refusal := errNotRunning
	// Runs a program in the container; nil for a command on the host.
	var enter func(context.Context, podman.Process) (int, error)
	r.inLoop(func() {
		found := r.findTask(k, inc)
		if found == nil || found.phase != phaseRunning || found.launching() || r.loop.freezing {
			return
		}
		argSecrets := found.program.argSecrets(found.spawn.Secrets)
		if err := secret.CheckArgs(q.Command, argSecrets); err != nil {
			refusal = console.StartError(err.Error())
			return
		}
		r.interruptPause(found, "was entered with exec")
		t, g.number = found, r.loop.nextNumber()
		r.loop.guests[g.number], g.isKept = g, t.spawn.Keep
		t.process.guests.Add(1)
		// The CLI's `supnode apply` runs a slow health check again through Exec, to show its output. The
		// arguments of such a check can refer to the command's arg_secrets.
		q.Command = secret.ExpandArgs(q.Command, argSecrets)
		if t.isContainer() {
			enter = t.prepareExec(r.cgroupOf(t))
		}
	})
	if t == nil {
		return 0, refusal
	}
	defer t.process.guests.Add(-1)
	defer r.inLoop(func() { r.forgetGuest(g) })
	exited := make(chan struct{})
	defer close(exited)
	r.holdInput(exited, g, s)
	if s.Mask != nil {
		*s.Mask = t.mask()
	}
	var env []string
	if q.Terminal != nil && q.Terminal.Type != "" {
		env = []string{"TERM=" + q.Terminal.Type}
	}
	if q.TempDir != "" {
		env = append(env, "TMPDIR="+q.TempDir)
	}
	if enter == nil {
		if q.SetPWD {
			env = append(env, "PWD="+filepath.Join("/", t.program.Dir))
		}
		status, err = r.execOnHost(ctx, t, g, q.Command, env, s)
	} else if s.Terminal {
		status, err = enter(ctx, podman.Process{Args: q.Command, Env: env, Terminal: s.Files[0], Resized: s.Resized})
	} else {
		status, err = enter(ctx, podman.Process{Args: q.Command, Env: env, SetPWD: q.SetPWD, Pipes: s.Files[:]})
	}
	switch {
	case ctx.Err() != nil:
		return status, context.Cause(ctx)
	case enter != nil && (err != nil || status == 128+int(unix.SIGKILL)) && r.containerEnded(t):
		return status, errChildEnded
	case errors.As(err, new(console.StartError)):
		return status, console.StartError(t.mask().Apply(err.Error()))
	case err != nil:
		return status, errors.New(t.mask().Apply(err.Error()))
	}
	return status, nil
}

// holdInput keeps the stdin of a guest open through a crash, until its input is complete or it has exited.
func (r *Runner) holdInput(exited <-chan struct{}, g *guest, s console.Streams) {
	keeper := r.config.Keeper
	if keeper == nil || s.Input == nil {
		return
	}
	keeper.Hold(inputRecord(g.number), s.Input)
	go func() { // it ends with Exec
		select {
		case <-s.InputComplete:
		case <-exited:
		}
		keeper.Forget(inputRecord(g.number))
	}()
}

func (r *Runner) execOnHost(ctx context.Context, t *task, g *guest, command, env []string, s console.Streams) (int, error) {
	spawn, err := t.guestSpawn(r.config, command, env)
	if err != nil {
		return 0, console.StartError(err.Error())
	}
	if s.Mask != nil { // the guest gets the current content of an env_file
		*s.Mask = newCredentials(t.spawn.Spawn, append(secret.FindAll(spawn.Env), t.credentials.values...)).mask
	}
	err = errNotRunning
	r.inLoop(func() {
		if t.phase == phaseRunning && r.guardianTakesOrders() {
			r.interruptPause(t, "was entered with exec")
			spawn.ID, spawn.Of = g.number, t.number
			g.spawn = wire.Spawn{Path: spawn.Path, Dir: spawn.Dir}
			err = r.guardian.spawnWith(&spawn, s, r.cgroupOf(t))
		}
	})
	if err != nil {
		return 0, err
	}
	defer context.AfterFunc(ctx, func() {
		r.inLoop(func() {
			if r.loop.guests[g.number] == g && r.guardianTakesOrders() {
				r.send(wire.Order{Signal: &wire.Signal{ID: g.number, Signal: int(unix.SIGKILL)}})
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
func (t *task) guestSpawn(config Config, command, env []string) (wire.Spawn, error) {
	p := t.program
	p.Command, p.Ready, p.Liveness, p.StdinOpen = command[0], nil, nil, false
	if strings.Contains(p.Command, "/") && !filepath.IsAbs(p.Command) {
		p.Command = filepath.Join("/", p.Dir, p.Command)
	}
	config.Logger = hclog.NewNullLogger() // the start has logged the same warnings
	p, config, err := t.bundles.locate(p, config)
	if err != nil {
		return wire.Spawn{}, err
	}
	p.Args = command[1:]
	spawn, _, err := p.prepare(config, t.spawn)
	spawn.Env = append(env, slices.DeleteFunc(spawn.Env, func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.ContainsFunc(env, func(own string) bool { return strings.HasPrefix(own, name+"=") })
	})...)
	spawn.Guest = true
	return spawn, err
}
