package node

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/agent/guardian"
	"github.com/supnode/supnode/node/internal/images"
	sup "github.com/supnode/supnode/supervisor"
)

// ContainersConfig says which containers a node may run. Without Images, it runs none.
type ContainersConfig struct {
	Images  []string // globs matching the full repository of an image, or "uploaded"
	Volumes []string // globs matching the resolved absolute paths that containers may mount
}

// The leader's part of package images.
var (
	imagePlanRPC = leaderRPC[images.PlanRequest, images.Plan]{"image.plan",
		func(s *server, _ context.Context, q images.PlanRequest) (images.Plan, error) {
			if !s.node.isLeader() {
				return images.Plan{}, s.node.router.NotLeader()
			}
			return s.images.Plan(q), nil
		}}
	imagesRPC = leaderRPC[struct{}, []sup.ImageInfo]{"image.describe",
		func(s *server, _ context.Context, _ struct{}) ([]sup.ImageInfo, error) {
			if !s.node.isLeader() {
				return nil, s.node.router.NotLeader()
			}
			return s.images.Describe(), nil
		}}
)

// Images lists the container images that are in use or are being pulled.
func (n *Node) Images(ctx context.Context) ([]sup.ImageInfo, error) {
	return imagesRPC.callFor(ctx, n, feature.Bundles, "images", struct{}{})
}

func (a adapter) ImagePlan(ctx context.Context, q images.PlanRequest) (images.Plan, error) {
	return pollLeader(ctx, a.Node, imagePlanRPC, q)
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

// openImages creates the image service.
func (n *Node) openImages() error {
	n.images = &images.Service{Node: adapter{n}, Peers: n.peers, Grace: bundleGrace, Log: n.log.Named("images")}
	globs := n.cfg.Exec.Containers.imageGlobs()
	if len(globs) == 0 {
		return nil
	}
	dir, err := filepath.Abs(n.cfg.DataDir)
	c := podman.Config{DataDir: dir, Allows: func(repository string) bool { return globs.Permits("/" + repository) }, Log: n.images.Log}
	if n.cfg.Exec.Uploads != "" {
		c.Unpack = func(ctx context.Context, d sup.Digest) (string, func(), error) {
			release, err := n.bundles.Acquire(ctx, d)
			dir, _ := n.bundles.Dir(d)
			return dir, release, err
		}
	}
	n.images.Engine = podman.New(c)
	return err
}

// serveImages registers the RPC handlers and, if the node runs containers, maintains them until ctx is
// done. The runner must already know the containers that it has taken over.
func (n *Node) serveImages(ctx context.Context) {
	n.images.Serve()
	imagePlanRPC.serve(n, func(_ context.Context, from sup.NodeName, q images.PlanRequest) error {
		if q.Node != from { // a plan holds credentials
			return fmt.Errorf("node %s asked for the images of node %s", from, q.Node)
		}
		return nil
	})
	imagesRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ struct{}) error {
		return n.authorize(ctx, from, sup.RoleViewer)
	})
	engine := n.images.Engine
	if engine == nil {
		return
	}
	if _, err := engine.Path(); err != nil {
		n.log.Warn("exec.containers is set, but containers cannot run", "reason", err)
	}
	n.tasks.Go(func() { n.images.Run(ctx) })
	n.tasks.Go(func() { engine.RunSweeper(ctx, n.exec.Containers) })
}

// closeImages removes the node's containers, whose processes must be dead.
func (n *Node) closeImages() {
	if n.images == nil || n.images.Engine == nil {
		return
	}
	n.images.Engine.Close()
	if n.exec != nil {
		n.images.Engine.SweepAll()
	}
}
