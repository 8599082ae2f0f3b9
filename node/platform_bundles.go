package node

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/platform/bundles"
	sup "github.com/supnode/supnode/supervisor"
)

// PutBundle stores a tar archive, which may be compressed with zstd or gzip, as a bundle. It
// returns once a majority of the servers has it. Unless want is empty, the bundle must have that
// digest.
func (n adapter) PutBundle(ctx context.Context, archive io.Reader, want sup.Digest) (sup.BundleInfo, error) {
	return n.bundles.Upload(ctx, archive, want)
}

// RenewBundle has the effect of uploading a bundle again. It fails with not_retained if the cluster
// does not list the bundle.
func (n adapter) RenewBundle(ctx context.Context, d sup.Digest) (sup.BundleInfo, error) {
	return n.bundles.Renew(ctx, d)
}

// DeleteBundle deletes a bundle that no supervisor uses. It returns the nodes that have not confirmed
// the deletion of its files; they delete them within an hour of running.
func (n adapter) DeleteBundle(ctx context.Context, d sup.Digest) (remaining []sup.NodeName, err error) {
	return n.bundles.Delete(ctx, d)
}

// OpenBundle opens the archive of a bundle, fetching it from another node if necessary.
func (n adapter) OpenBundle(ctx context.Context, d sup.Digest) (*os.File, error) {
	return n.bundles.Open(ctx, d)
}

// Bundles lists the cluster's bundles, newest first.
func (n adapter) Bundles(ctx context.Context) ([]sup.BundleInfo, error) {
	return n.bundles.Describe(ctx)
}

// openBundles creates the bundle service. Without a handover, no command of this node may be running.
func (n *Node) openBundles(h *inplace.Handover) (err error) {
	c := bundles.Config{StoreDir: filepath.Join(n.cfg.DataDir, bundle.StoreDir), Grace: bundles.DefaultGrace, Handover: h}
	if n.cfg.Exec.Enabled && n.cfg.Exec.Uploads != "" {
		c.CacheDir = filepath.Join(n.cfg.Exec.Uploads, string(n.cfg.Name)) // nodes on one host can share the setting
	}
	n.bundles, err = bundles.New(n.host, c)
	return err
}

// guardianBundles returns nil unless the node runs uploaded files.
func (n *Node) guardianBundles() guardian.Bundles {
	if n.cfg.Exec.Uploads == "" {
		return nil
	}
	return n.bundles
}

// Images lists the container images that are in use or are being pulled.
func (n *Node) Images(ctx context.Context) ([]sup.ImageInfo, error) {
	return n.images.Describe(ctx)
}

// containerEngine returns nil if the node runs no containers.
func (n *Node) containerEngine() (*podman.Engine, error) {
	globs := n.cfg.Exec.Containers.imageGlobs()
	if len(globs) == 0 {
		return nil, nil
	}
	dir, err := filepath.Abs(n.cfg.DataDir)
	c := podman.Config{
		DataDir: dir, Allows: func(repository string) bool {
			return globs.Permits("/" + repository)
		}, Log: n.log.Named("images"),
	}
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
