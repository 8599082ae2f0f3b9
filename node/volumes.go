package node

import (
	"context"
	"io"
	"path/filepath"

	sup "github.com/supnode/supnode/supervisor"
)

// Volumes lists the named volumes (docs/guides/volumes.md). In the other methods, a volume's key consists of
// its top-level supervisor and its name.
func (n *Node) Volumes(ctx context.Context) ([]sup.VolumeInfo, error) {
	return n.volumes.List(ctx)
}

// BindVolume makes an existing copy of a volume the current one, and retires the others.
func (n *Node) BindVolume(ctx context.Context, volume sup.Key, copyID string) (sup.VolumeInfo, error) {
	return n.volumes.Bind(ctx, volume, copyID)
}

// RemoveVolume deletes a copy of a volume. If that is the bound copy and cannot be reached, it drops only
// the binding and returns the copy's node.
func (n *Node) RemoveVolume(ctx context.Context, volume sup.Key, copyID string) (remaining sup.NodeName, err error) {
	return n.volumes.Remove(ctx, volume, copyID)
}

// ExportVolume checks that no user of a volume is placed, and returns a function that writes the volume as a
// tar archive. That function fails, and leaves the archive truncated, if a user starts meanwhile.
func (n *Node) ExportVolume(ctx context.Context, volume sup.Key) (write func(io.Writer) error, err error) {
	return n.volumes.Export(ctx, volume)
}

// ImportVolume makes a tar archive the current copy of a volume on a node, and retires the other copies.
// disowned is set if the node could not keep the files' owners because it does not run as root.
func (n *Node) ImportVolume(ctx context.Context, volume sup.Key, to sup.NodeName, archive io.Reader) (_ sup.VolumeInfo, disowned bool, err error) {
	return n.volumes.Import(ctx, volume, to, archive)
}

// MoveVolume exports a volume and imports it on another node.
func (n *Node) MoveVolume(ctx context.Context, volume sup.Key, to sup.NodeName) (_ sup.VolumeInfo, disowned bool, err error) {
	return n.volumes.Move(ctx, volume, to)
}

// volumeRoot returns the directory of the node's volumes, or "" if it holds none.
func (c *Config) volumeRoot() (root string) {
	if c.Exec.Enabled && c.Exec.Volumes != "" {
		root, _ = filepath.Abs(c.Exec.Volumes) // validated
	}
	return root
}

func (v *validation) volumes() {
	if v.Exec.Volumes == "" {
		return
	}
	root, err := filepath.Abs(v.Exec.Volumes)
	data, _ := filepath.Abs(v.DataDir)
	if err != nil {
		v.wrong("exec.volumes", "%s", err)
	} else if inside, err := filepath.Rel(data, root); err == nil && filepath.IsLocal(inside) {
		v.wrong("exec.volumes", "%s is inside node.data_dir, which some repairs empty; choose another directory", root)
	}
}
