package node

import (
	"context"
	"path"
	"path/filepath"
	"strings"

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// ContainersConfig says which containers a node may run. Without Images, it runs none.
type ContainersConfig struct {
	Images  []string // globs matching the full repository of an image, or "uploaded"
	Volumes []string // globs matching the resolved absolute paths that containers may mount
}

// Images lists the container images that are in use or are being pulled.
func (n *Node) Images(ctx context.Context) ([]sup.ImageInfo, error) {
	return n.images.Describe(ctx)
}

// imageGlobs returns Images in the syntax of paths.
func (c ContainersConfig) imageGlobs() (globs guardian.Allow) {
	for _, glob := range c.Images {
		globs = append(globs, "/"+glob)
	}
	return globs
}

func (v *validation) containers() {
	c := v.Exec.Containers
	for _, glob := range c.Images {
		first, _, hasPath := strings.Cut(glob, "/")
		switch {
		case first == "" || (guardian.Allow{"/" + glob}).Check() != nil:
			v.wrong("exec.containers.images", "%q is not a valid glob; * matches within a path element, and ** as a whole element across elements", glob)
		case strings.ContainsAny(path.Base(glob), ":@"), !hasPath && glob != "**" && glob != podman.Uploaded:
			v.wrong("exec.containers.images", "%q matches no image; give the registry and path without a tag, such as docker.io/library/nginx", glob)
		}
	}
	for _, glob := range c.Volumes {
		if (guardian.Allow{glob}).Check() != nil {
			v.wrong("exec.containers.volumes", "%q is not a glob of absolute paths, such as /srv/**", glob)
		}
	}
	switch {
	case len(c.Images) == 0:
	case !v.Exec.Enabled:
		v.wrong("exec.containers", "requires exec.enabled: true")
	case v.Exec.Isolation != string(guardian.Group):
		v.wrong("exec.containers", "requires exec.isolation: group, because Podman must see the host's processes and mounts")
	}
}

// containerEngine returns nil if the node runs no containers.
func (n *Node) containerEngine() (*podman.Engine, error) {
	globs := n.cfg.Exec.Containers.imageGlobs()
	if len(globs) == 0 {
		return nil, nil
	}
	dir, err := filepath.Abs(n.cfg.DataDir)
	c := podman.Config{DataDir: dir, Allows: func(repository string) bool { return globs.Permits("/" + repository) }, Log: n.log.Named("images")}
	c.Needed = func(ctx context.Context) ([]sup.Image, error) { return n.images.Needed(ctx) }
	if n.cfg.Exec.Uploads != "" {
		c.Unpack = func(ctx context.Context, d sup.Digest) (string, func(), error) {
			release, err := n.bundles.Acquire(ctx, d)
			dir, _ := n.bundles.Dir(d)
			return dir, release, err
		}
	}
	return podman.New(c), err
}
