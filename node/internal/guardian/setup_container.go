//go:build linux

package guardian

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// A container is a command whose program is podman and whose main process becomes conmon. It is
// prepared as if it ran on the host, and containerize then wraps the result.

// containerize turns the spawn requests of a prepared container into calls of podman.
func (r *Runner) containerize(prepared *preparedTask) error {
	spawn, held, p := prepared.task.spawn, prepared.task.bundles, &prepared.program
	dir, err := r.record.MakePrivateDir()
	if err != nil {
		return fmt.Errorf("cannot start a container: %w", err)
	}
	if err := p.useHealthcheck(held.image); err != nil {
		return err
	}
	p.StopSignal = cmp.Or(p.StopSignal, held.image.StopSignal)
	p.StopSignalTo = cmp.Or(p.StopSignalTo, sup.StopMain)
	if words := p.Args; held.bypassesEntrypoint {
		p.Command, p.Args = words[0], words[1:]
	}
	var foreignName bool // the container shares the host's network under another name, which must resolve
	if p.Hostname == "" {
		var dirs []string
		for _, name := range slices.Sorted(maps.Keys(held.volumes)) {
			dirs = append(dirs, held.volumes[name])
		}
		p.Hostname = r.defaultHostname(spawn.Key, *p, dirs)
		own, _ := os.Hostname()
		foreignName = !p.ownNetwork() && p.Hostname != own
	}
	c := podman.Container{
		ID: r.containerID(spawn), Key: spawn.Key, Node: r.config.Node, Image: held.image,
		Program: sup.ExecArgs(*p), ResolvesHostname: foreignName,
		Env: slices.DeleteFunc(prepared.request.Env, func(entry string) bool { return strings.HasPrefix(entry, envNotifySocket+"=") }),
	}
	c.EnvFile, c.Permit = r.launchFiles(spawn)
	if c.Volumes, err = p.volumes(held.allowVolumes(r.config.Volumes), held.dir, prepared.filesDir); err != nil {
		return err
	}
	if prepared.childSocket != nil {
		c.Volumes = append(c.Volumes, fmt.Sprintf("%s:%[1]s", prepared.childSocket.Addr()))
	}
	if prepared.request.NotifySocket != "" { // mount the socket directly, because conmon's relay drops some messages
		prepared.request.NotifySocket = dir + "/" + rand.Text()
		c.Volumes = append(c.Volumes, prepared.request.NotifySocket+":/run/notify/notify.sock")
	}
	if err := r.prepareNetwork(spawn, &c); err != nil {
		return err
	}
	if p.ownNetwork() {
		_ = podman.AllowEgress(context.Background()) // WatchEgress tries again, and reports a failure
	}
	args, err := r.config.Containers.RunArgs(context.Background(), c)
	if err != nil {
		return err
	}
	// The runtime crun makes the container's user the owner of the standard streams, even of the host's
	// /dev/null. A file that belongs to this start therefore serves as stdin.
	prepared.request.Stdin = c.Permit
	prepared.request.Env = append(podman.Environ(), envNodeID+"="+r.config.NodeID)
	prepared.readiness = containerReadiness(*p, spawn)
	prepared.request.Args = args
	if filepath.IsAbs(args[0]) {
		prepared.request.Path = args[0]
	}
	// Podman reports the PID of conmon through the notify socket, so every container has one.
	prepared.request.NotifySocket = cmp.Or(prepared.request.NotifySocket, dir+"/"+rand.Text())
	prepared.request.Env = append(slices.Clip(prepared.request.Env), envNotifySocket+"="+prepared.request.NotifySocket)
	return nil
}

// containerReadiness returns the readiness check of a container. Even a container without a ready
// condition has one, because its start must wait for Podman.
func containerReadiness(p Program, spawn agent.Spawn) *readiness {
	check := &readiness{launching: true}
	if ready := p.readyCondition(spawn); ready != nil {
		check.spec = *ready
		if !p.ownNetwork() {
			check.prior = priorListeners(*ready)
		}
	}
	return check
}

// releaseContainer has the remains of a container removed. Its task must not be in r.tasks.
func (r *Runner) releaseContainer(spawn agent.Spawn, p Program) {
	if p.Image != "" && r.config.Containers != nil && r.record != nil {
		r.removeLaunchFiles(spawn)
		_ = os.RemoveAll(string(r.networkDir(spawn)))
		r.config.Containers.RequestSweep()
	}
}

// launchFiles returns the files that a container needs until it runs (see podman.Container).
func (r *Runner) launchFiles(spawn agent.Spawn) (env, permit string) {
	name := filepath.Join(r.record.SocketDir(), string(r.containerID(spawn)))
	return name + ".env", name + ".permit"
}

func (r *Runner) removeLaunchFiles(spawn agent.Spawn) {
	env, permit := r.launchFiles(spawn)
	_, _ = os.Remove(env), os.Remove(permit)
}
