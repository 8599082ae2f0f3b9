//go:build linux

package guardian

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// A container is a command whose program is podman and whose main process becomes conmon. It is
// prepared as if it ran on the host, and containerize then wraps the result.

// envHostPort is set by ChildSpec.SpawnArgs.
const envHostPort = "SUPNODE_HOST_PORT"

func (c *task) isContainer() bool { return c.program.Image != "" }

// acquireImage pulls the image of a container, if p is one, and waits until its port is free.
func (p Program) acquireImage(ctx context.Context, c Config, a agent.Spawn) (podman.Image, error) {
	if p.Image == "" {
		return podman.Image{}, nil
	}
	var credentials []byte
	for _, s := range a.Secrets {
		if s.Name == p.PullSecret {
			credentials = s.Value
		}
	}
	image, err := c.Containers.Pull(ctx, p.Image, credentials)
	if err == nil && p.ContainerPort != 0 { // a dead container's rules would take its connections
		c.Containers.AwaitSweep(ctx)
	}
	return image, err
}

// prepareContainer is prepare for a container. The result holds the container's environment.
func (p Program) prepareContainer(c Config, a agent.Spawn, env []string) (runs wire.Spawn, err error) {
	runs = wire.Spawn{Session: a.Session, Keep: a.Keep, Key: a.Key, Inc: a.Inc, Env: env, Dir: "/", StdinOpen: p.StdinOpen}
	if runs.Path, err = c.Containers.Path(); err != nil {
		return runs, err
	}
	return runs, podman.CheckVariables(env)
}

// checkContainer is the preflight check of a container.
func (p Program) checkContainer(c Config) error {
	if err := c.Containers.Check(p.Image); err != nil {
		return err
	}
	if c.Bundles == nil && (p.Bundle != "" || len(p.Files) > 0) {
		return errNoUploads
	}
	p.Volumes = slices.DeleteFunc(p.Volumes, func(volume string) bool { return !filepath.IsAbs(volume) }) // not written yet
	if _, err := p.volumes(c.Volumes, "", ""); err != nil {
		return err
	}
	_, _, err := p.prepare(c, agent.Spawn{})
	return err
}

// volumes returns the mounts of a container, given the directories of its bundle and files, if any.
func (p Program) volumes(allow Allow, bundle, files string) (mounts []string, err error) {
	if files != "" {
		mounts = append(mounts, files+":"+files+":U") // only Podman can look up the image's users
	}
	if bundle != "" && p.Writable {
		mounts = append(mounts, bundle+":"+bundle+":U")
	} else if bundle != "" {
		mounts = append(mounts, bundle+":"+bundle+":ro")
	}
	for _, volume := range p.Volumes {
		given, target, _ := strings.Cut(volume, ":")
		source, err := filepath.EvalSymlinks(given)
		inside := func(dir string) bool {
			real, err := filepath.EvalSymlinks(dir)
			return dir != "" && err == nil && strings.HasPrefix(source+"/", real+"/")
		}
		switch {
		case errors.Is(err, os.ErrNotExist):
			return nil, fmt.Errorf("volume %s does not exist on this node; create it, or pin the child to a node that has it", given)
		case err != nil:
			return nil, fmt.Errorf("volume %s: %w", given, err)
		case strings.Contains(source, ":"):
			return nil, fmt.Errorf("volume %s is %s, but Podman cannot mount a path with a colon", given, source)
		case inside(bundle) && !p.Writable:
			target, _, _ = strings.Cut(target, ":")
			target += ":ro"
		case !inside(bundle) && !inside(files) && !allow.Permits(source) && !allow.followed().Permits(source):
			return nil, fmt.Errorf("volume %s is not allowed on this node; add it or a glob that matches it to exec.containers.volumes (now: %s)", source, allow)
		}
		mounts = append(mounts, source+":"+target)
	}
	return mounts, nil
}

// containerize turns the spawn requests of a prepared container into calls of podman.
func (r *Runner) containerize(t *preparedTask) error {
	a, held, p, engine := t.task.spawn, t.task.bundles, &t.program, r.config.Containers
	dir, err := r.record.MakeSocketDir()
	if err != nil {
		return fmt.Errorf("cannot start a container: %w", err)
	}
	p.StopSignal, p.StopSignalTo = cmp.Or(p.StopSignal, held.image.StopSignal), cmp.Or(p.StopSignalTo, sup.StopMain)
	c := podman.Container{
		ID: r.containerID(a), Key: a.Key, Node: r.config.Node, Image: held.image.ID, Program: sup.ExecArgs(*p), EnvFile: r.containerEnvFile(a),
		Env: slices.DeleteFunc(t.ready.Env, func(entry string) bool { return strings.HasPrefix(entry, envNotifySocket+"=") }),
	}
	c.Port, _ = strconv.Atoi(p.Env[envHostPort])
	if c.Volumes, err = p.volumes(r.config.Volumes, held.dir, t.files); err != nil {
		return err
	}
	if t.childSocket != nil {
		c.Volumes = append(c.Volumes, fmt.Sprintf("%s:%[1]s", t.childSocket.Addr()))
	}
	args, err := engine.RunArgs(context.Background(), c)
	if err != nil {
		return err
	}
	t.ready.Env = append(podman.Environ(), envNodeID+"="+r.config.NodeID)
	probe := func(what string, program []string) wire.Spawn {
		s := t.ready
		s.Args, s.NotifySocket, s.StdinOpen = engine.ExecArgs(c, envProbe+"="+what, program), "", false
		return s
	}
	if p.Liveness != nil && p.Liveness.Command != nil {
		t.probeSpawn = probe("liveness", p.Liveness.Command)
	}
	t.readiness = &readiness{launching: true} // even without a condition, a start can fail in podman
	if ready := p.ready(a); ready != nil {
		t.readiness.spec = *ready
		if ready.Command != nil {
			t.readiness.probeSpawn = probe("ready", ready.Command)
		}
		if p.ContainerPort == 0 {
			t.readiness.prior = priorListeners(*ready)
		}
	}
	t.ready.Args, t.ready.NotifySocket = args, cmp.Or(t.ready.NotifySocket, dir+"/"+rand.Text())
	t.ready.Env = append(slices.Clip(t.ready.Env), envNotifySocket+"="+t.ready.NotifySocket)
	return nil
}

// onContainerLaunched begins the readiness check of a container that podman has started.
func (r *Runner) onContainerLaunched(c *task) {
	c.readiness.launching = false
	_ = os.Remove(r.containerEnvFile(c.spawn))
	switch {
	case !c.starting() || c.forced != "":
	case c.program.ready(c.spawn) == nil:
		r.markReady(c)
	default:
		r.awaitReady(c)
	}
}

// releaseContainer has the remains of a container removed. Its task must not be in r.tasks.
func (r *Runner) releaseContainer(a agent.Spawn, p Program) {
	if p.Image != "" && r.config.Containers != nil && r.record != nil {
		_ = os.Remove(r.containerEnvFile(a))
		r.config.Containers.RequestSweep()
	}
}

func (r *Runner) containerID(a agent.Spawn) podman.ID {
	return podman.IDOf(r.config.NodeID, a.Key, a.Inc)
}

func (r *Runner) containerEnvFile(a agent.Spawn) string {
	return filepath.Join(r.record.SocketDir(), string(r.containerID(a))+".env")
}

// Containers returns a set that includes every container that runs or is about to.
func (r *Runner) Containers() map[podman.ID]bool {
	r.mu.Lock()
	names := slices.Collect(maps.Keys(r.tasks))
	r.mu.Unlock()
	live := map[podman.ID]bool{}
	for _, name := range names {
		live[podman.IDOf(r.config.NodeID, name.key, name.inc)] = true
	}
	return live
}
