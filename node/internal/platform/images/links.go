package images

import (
	"context"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	sup "github.com/supnode/supnode/supervisor"
)

// maxResolved bounds the paths of one request.
const maxResolved = 512

// ResolveLinks returns paths in an image without their symbolic links, or nil if no node can tell. It asks
// only the nodes that have the image, so Pin must have seen it.
func (l *Leader) ResolveLinks(ctx context.Context, source sup.ImageSource, paths []string) []string {
	q, err := l.request(source)
	if err != nil || len(paths) > maxResolved {
		return nil
	}
	q.Paths = paths
	var nodes []*fsm.Node
	l.server.View(func(s *fsm.State) {
		nodes = slices.DeleteFunc(slices.Collect(s.Nodes()), func(n *fsm.Node) bool { return !n.Live() })
	})
	for _, n := range nodes {
		if !l.Has(n.Name, source.Image) {
			continue
		}
		if reply := l.pullOn(ctx, q, n); len(reply.Paths) == len(paths) {
			return reply.Paths
		}
	}
	return nil
}

// resolveLinks answers pullRequest.Paths, or returns nil.
func (s *Service) resolveLinks(ctx context.Context, image podman.Image, paths []string) (resolved []string) {
	files := &podman.ImageFiles{Image: image}
	defer files.Close()
	for _, name := range paths[:min(len(paths), maxResolved)] {
		target, err := files.Resolve(ctx, name)
		if err != nil {
			s.host.Log.Debug("cannot follow the links in an image", "path", name, "error", err)
			return nil
		}
		resolved = append(resolved, target)
	}
	return resolved
}
