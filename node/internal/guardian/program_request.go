//go:build linux

package guardian

import (
	"cmp"
	"fmt"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/account"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// prepare builds the spawn requests for a command and its liveness probe. It has no side effects, so
// preflight checks use it too.
func (p Program) prepare(c Config, spawn agent.Spawn) (request, probeSpawn wire.Spawn, err error) {
	env, who, err := p.environ(c, spawn)
	if err != nil {
		return request, probeSpawn, err
	}
	if p.Image != "" {
		request, err = p.prepareContainer(c, spawn, env)
		return request, probeSpawn, err
	}
	request = wire.Spawn{
		Session: spawn.Session, Keep: spawn.Keep, Key: spawn.Key, Inc: spawn.Inc, Args: append([]string{p.Command}, p.Args...),
		Env: env, Dir: cmp.Or(p.Dir, "/"), Umask: p.Umask, StdinOpen: p.StdinOpen, User: (*wire.User)(who), Mounts: p.mounts(c, who),
		NoNewPrivs: p.User == account.Auto, // a container of the app could leave a setuid program in a volume
	}
	if request.Path, err = p.resolveFor(request, c.Allow); err != nil {
		return wire.Spawn{}, probeSpawn, err
	}
	if p.Limits != nil && p.Limits.OpenFiles > 0 {
		request.OpenFiles = p.Limits.OpenFiles
		var own unix.Rlimit
		if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &own); err == nil && uint64(request.OpenFiles) > own.Max {
			return request, probeSpawn,
				fmt.Errorf("limits.open_files %d exceeds supnode's hard limit of %d; raise it with ulimit -Hn or systemd's LimitNOFILE=",
					request.OpenFiles, own.Max)
		}
	}
	if l := p.Liveness; l != nil {
		probeSpawn, err = probeSpawnOf(request, "liveness", l.Command, c.Allow)
	}
	return request, probeSpawn, err
}

// prepareContainer is prepare for a container. The result holds the container's environment.
func (p Program) prepareContainer(c Config, spawn agent.Spawn, env []string) (request wire.Spawn, err error) {
	request = wire.Spawn{
		Session: spawn.Session, Keep: spawn.Keep, Key: spawn.Key, Inc: spawn.Inc,
		Env: env, Dir: "/", StdinOpen: p.StdinOpen,
	}
	if request.Path, err = c.Containers.Path(); err != nil {
		return request, err
	}
	return request, podman.CheckVariables(env)
}

// probeSpawnOf derives the spawn request of a command probe. It is zero if command is nil. s is the
// request of the probed command, and what is "ready" or "liveness".
func probeSpawnOf(s wire.Spawn, what string, command []string, allow Allow) (wire.Spawn, error) {
	if command == nil {
		return wire.Spawn{}, nil
	}
	file, err := Program{Command: command[0]}.resolveFor(s, allow)
	if err != nil {
		return wire.Spawn{}, fmt.Errorf("%s: %w", what, err)
	}
	s.Path, s.Args, s.Env, s.StdinOpen = file, command, append([]string{envProbe + "=" + what}, s.Env...), false
	return s, nil
}
