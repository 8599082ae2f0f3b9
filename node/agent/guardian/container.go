//go:build linux

package guardian

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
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
	if err == nil && p.ContainerPort != 0 && !p.isPrivate() { // a dead container's rules would take its connections
		c.Containers.AwaitSweep(ctx)
		port, _ := strconv.Atoi(p.Env[envHostPort])
		c.Containers.RemoveStaleMapping(ctx, port)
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
	if err := p.checkNetwork(c); err != nil {
		return err
	}
	if image, known := c.Containers.Stored(p.Image); known {
		if err := p.useHealthcheck(image); err != nil {
			return err
		}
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

// useHealthcheck turns the probes that refer to the image's HEALTHCHECK into command probes.
func (p *Program) useHealthcheck(image podman.Image) error {
	h, live, ready := image.Config.Healthcheck, p.Liveness, p.Ready
	if h == nil && (live != nil && live.Healthcheck || ready != nil && ready.Healthcheck) {
		return fmt.Errorf("image %s has no HEALTHCHECK; give the probe a command, tcp or http instead", p.Image.Short())
	}
	if live != nil && live.Healthcheck {
		p.Liveness = &sup.Liveness{
			Command: h.Command, Interval: cmp.Or(live.Interval, h.Interval), Timeout: cmp.Or(live.Timeout, h.Timeout),
			Failures: cmp.Or(live.Failures, h.Failures), InitialDelay: cmp.Or(live.InitialDelay, h.InitialDelay),
		}
	}
	if ready != nil && ready.Healthcheck {
		p.Ready = new(*ready)
		p.Ready.Healthcheck, p.Ready.Command, p.Ready.Timeout = false, h.Command, cmp.Or(ready.Timeout, h.Timeout)
	}
	return nil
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
		case errors.Is(err, os.ErrNotExist) && len(allow) == 0 && !readsTimeZone(volume):
			return nil, fmt.Errorf("volume %s does not exist on this node; use a named volume, or create it and add it to exec.containers.volumes", given)
		case errors.Is(err, os.ErrNotExist):
			return nil, fmt.Errorf("volume %s does not exist on this node; create it, or pin the child to a node that has it", given)
		case err != nil:
			return nil, fmt.Errorf("volume %s: %w", given, err)
		case strings.Contains(source, ":"):
			return nil, fmt.Errorf("volume %s is %s, but Podman cannot mount a path with a colon", given, source)
		case inside(bundle) && !p.Writable:
			target, _, _ = strings.Cut(target, ":")
			target += ":ro"
		case readsTimeZone(volume):
		case !inside(bundle) && !inside(files) && !allow.Permits(source) && !allow.followed().Permits(source):
			return nil, fmt.Errorf("volume %s is not allowed on this node; add it or a glob that matches it to exec.containers.volumes (now: %s)", source, allow)
		}
		mounts = append(mounts, source+":"+target)
	}
	return mounts, nil
}

// readsTimeZone reports whether a mount only reads the host's time zone, as many Compose files do. That needs no
// entry in the allow list, which would also let containers write to these files.
func readsTimeZone(volume string) bool {
	source, _, _ := strings.Cut(volume, ":")
	return (source == "/etc/localtime" || source == "/etc/timezone") && sup.ParseMount(volume).ReadOnly
}

// containerize turns the spawn requests of a prepared container into calls of podman.
func (r *Runner) containerize(t *preparedTask) error {
	a, held, p, engine := t.task.spawn, t.task.bundles, &t.program, r.config.Containers
	dir, err := r.record.MakePrivateDir()
	if err != nil {
		return fmt.Errorf("cannot start a container: %w", err)
	}
	if err := p.useHealthcheck(held.image); err != nil {
		return err
	}
	p.StopSignal, p.StopSignalTo = cmp.Or(p.StopSignal, held.image.StopSignal), cmp.Or(p.StopSignalTo, sup.StopMain)
	if words := p.Args; held.bypassesEntrypoint {
		p.Command, p.Args = words[0], words[1:]
	}
	var foreignName bool
	if p.Hostname == "" {
		var dirs []string
		for _, name := range slices.Sorted(maps.Keys(held.volumes)) {
			dirs = append(dirs, held.volumes[name])
		}
		p.Hostname = r.defaultHostname(a.Key, *p, dirs)
		own, _ := os.Hostname()
		foreignName = !p.ownNetwork() && p.Hostname != own
	}
	c := podman.Container{
		ID: r.containerID(a), Key: a.Key, Node: r.config.Node, Image: held.image, Program: sup.ExecArgs(*p), ResolvesHostname: foreignName,
		Env: slices.DeleteFunc(t.ready.Env, func(entry string) bool { return strings.HasPrefix(entry, envNotifySocket+"=") }),
	}
	c.EnvFile, c.Permit = r.launchFiles(a)
	c.Port, _ = strconv.Atoi(p.Env[envHostPort])
	if c.Volumes, err = p.volumes(held.allowVolumes(r.config.Volumes), held.dir, t.files); err != nil {
		return err
	}
	if t.childSocket != nil {
		c.Volumes = append(c.Volumes, fmt.Sprintf("%s:%[1]s", t.childSocket.Addr()))
	}
	if t.ready.NotifySocket != "" { // in place of conmon's socket, which drops some messages
		t.ready.NotifySocket = dir + "/" + rand.Text()
		c.Volumes = append(c.Volumes, t.ready.NotifySocket+":/run/notify/notify.sock")
	}
	if err := r.prepareNetwork(a, &c); err != nil {
		return err
	}
	if p.ownNetwork() {
		_ = podman.AllowEgress(context.Background()) // WatchEgress tries again, and reports a failure
	}
	args, err := engine.RunArgs(context.Background(), c)
	if err != nil {
		return err
	}
	t.ready.Stdin = c.Permit // crun gives the standard streams to the container's user, even /dev/null
	t.ready.Env = append(podman.Environ(), envNodeID+"="+r.config.NodeID)
	t.readiness = &readiness{launching: true} // even without a condition, a start can fail in podman
	if ready := p.ready(a); ready != nil {
		t.readiness.spec = *ready
		if !p.ownNetwork() {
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
	r.removeLaunchFiles(c.spawn)
	r.restartTimers(c)
	if why := r.networkFailure(c, true); why != "" {
		c.hung, c.hungCause, c.forced = why, why, why
		r.signal(c, unix.SIGKILL, false)
	}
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
		r.removeLaunchFiles(a)
		_ = os.RemoveAll(string(r.networkDir(a)))
		r.config.Containers.RequestSweep()
	}
}

func (r *Runner) containerID(a agent.Spawn) podman.ID {
	return podman.IDOf(r.config.NodeID, a.Key, a.Inc)
}

// launchFiles returns the files that a container needs until it runs (see podman.Container).
func (r *Runner) launchFiles(a agent.Spawn) (env, permit string) {
	name := filepath.Join(r.record.SocketDir(), string(r.containerID(a)))
	return name + ".env", name + ".permit"
}

func (r *Runner) removeLaunchFiles(a agent.Spawn) {
	env, permit := r.launchFiles(a)
	_, _ = os.Remove(env), os.Remove(permit)
}

// Containers returns a set that includes every container that runs or is about to.
func (r *Runner) Containers() map[podman.ID]bool {
	live := map[podman.ID]bool{}
	for _, c := range r.allTasks() {
		live[r.containerID(c.spawn)] = true
	}
	return live
}

// BridgedContainers returns Podman's names of the running containers on its bridge, by their addresses.
func (r *Runner) BridgedContainers() map[netip.Addr]string {
	r.mu.Lock()
	tasks := slices.DeleteFunc(slices.Collect(maps.Values(r.byPID)), func(c *task) bool { return c.stop || !c.program.ownNetwork() })
	r.mu.Unlock()
	names := map[netip.Addr]string{}
	for _, c := range tasks {
		_, _ = r.inContainer(c, func() (*net.TCPConn, error) { // it fails unless the container runs
			addr, err := bridgeAddr() // a failed reload may have left it without one
			names[addr] = r.config.Containers.Name(c.spawn.Key, r.containerID(c.spawn))
			return nil, err
		})
	}
	return names
}
