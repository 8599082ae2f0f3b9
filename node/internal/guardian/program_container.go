//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// acquireImage pulls the image of a container, if p is one.
func (p Program) acquireImage(ctx context.Context, c Config, spawn agent.Spawn) (podman.Image, error) {
	if p.Image == "" {
		return podman.Image{}, nil
	}
	var credentials []byte
	for _, s := range spawn.Secrets {
		if s.Name == p.PullSecret {
			credentials = s.Value
		}
	}
	return c.Containers.PullForStart(ctx, p.Image, credentials)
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
	// Only mounts of absolute host paths can be checked now. The others are named volumes or lie in the
	// command's bundle or files, whose directories are known only at its start.
	p.Volumes = slices.DeleteFunc(p.Volumes, func(volume string) bool { return !filepath.IsAbs(volume) })
	if _, err := p.volumes(c.Volumes, "", ""); err != nil {
		return err
	}
	_, _, err := p.prepare(c, agent.Spawn{})
	return err
}

// checkNetwork returns an error if the node cannot give a container its network.
func (p Program) checkNetwork(c Config) error {
	switch {
	case !p.isPrivate():
		return nil
	case c.Network == nil:
		return errors.New("this node does not support network: private")
	}
	return privatenet.Check()
}

// volumes returns the mounts of a container, given the directories of its bundle and files, if any.
func (p Program) volumes(allow Allow, bundle, files string) (mounts []string, err error) {
	if files != "" {
		// The option U makes Podman give the files to the container's user, whom only Podman can look up.
		// Without exec, it would copy noexec from /run.
		mounts = append(mounts, files+":"+files+":U,exec")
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
		// A token that is limited to apps may mount what it has uploaded, so a link must not turn that into a host path.
		beginsIn := func(dir string) bool { return dir != "" && strings.HasPrefix(given, dir) }
		switch {
		case errors.Is(err, os.ErrNotExist) && len(allow) == 0 && !readsTimeZone(volume):
			return nil,
				fmt.Errorf(
					"volume %s does not exist on this node; use a named volume, or create it and add it to exec.containers.volumes", given)
		case errors.Is(err, os.ErrNotExist):
			return nil, fmt.Errorf("volume %s does not exist on this node; create it, or pin the child to a node that has it", given)
		case err != nil:
			return nil, fmt.Errorf("volume %s: %w", given, err)
		case strings.Contains(source, ":"):
			return nil, fmt.Errorf("volume %s is %s, but Podman cannot mount a path with a colon", given, source)
		case (beginsIn(bundle) || beginsIn(files)) && !inside(bundle) && !inside(files):
			return nil, fmt.Errorf("volume %s leads out of the command's bundle and files; mount the host path itself", given)
		case inside(bundle) && !p.Writable: // other commands share the bundle, so the mount becomes read-only
			target, _, _ = strings.Cut(target, ":")
			target += ":ro"
		case inside(files) && strings.Contains(target, ":"):
			target += ",exec"
		case inside(files):
			target += ":exec"
		case readsTimeZone(volume):
		case !inside(bundle) && !allow.Permits(source) && !allow.withLinksResolved().Permits(source):
			return nil,
				fmt.Errorf("volume %s is not allowed on this node; add it or a glob that matches it to exec.containers.volumes (now: %s)",
					source, allow)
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
