package node

import (
	"context"
	"io"
	"path/filepath"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node/internal/platform/backup"
	"github.com/supnode/supnode/node/internal/platform/volumes"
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
func (n *Node) ImportVolume(
	ctx context.Context, volume sup.Key, to sup.NodeName, archive io.Reader,
) (_ sup.VolumeInfo, disowned bool, err error) {
	return n.volumes.Import(ctx, volume, to, archive)
}

// MoveVolume exports a volume and imports it on another node.
func (n *Node) MoveVolume(ctx context.Context, volume sup.Key, to sup.NodeName) (_ sup.VolumeInfo, disowned bool, err error) {
	return n.volumes.Move(ctx, volume, to)
}

// SetUpBackups makes the cluster save its volumes and its state to a restic repository
// (docs/guides/backups.md). env holds RESTIC_PASSWORD and the variables of the storage. initialized is set if
// the repository did not exist. One with the backups of another cluster is refused unless takeOver is set.
func (n *Node) SetUpBackups(ctx context.Context, repository string, env map[string]string, takeOver bool) (initialized bool, err error) {
	by := reqctx.Requester(ctx)
	return n.backups.SetUp(ctx, repository, env, takeOver, by)
}

// Backups describes the last backup of each volume and of the cluster's state.
func (n *Node) Backups(ctx context.Context) (sup.BackupStatus, error) {
	return n.backups.Status(ctx)
}

// RunBackup makes a backup now and waits for it. name is that of a supervisor.BackupInfo, or empty for all
// volumes and the state. The backup continues if ctx ends.
func (n *Node) RunBackup(ctx context.Context, name string) (sup.BackupStatus, error) {
	return n.backups.Run(ctx, name)
}

// BackupHistory lists the complete backups in the repository, newest first. If name is not empty, it lists only
// those of that volume.
func (n *Node) BackupHistory(ctx context.Context, name string) ([]sup.Backup, error) {
	return n.backups.History(ctx, name)
}

// RestoreVolumes downloads backups, stops the children that have their volumes, and starts them on the new
// copies. The restore continues if ctx ends; CancelBackups ends it.
func (n *Node) RestoreVolumes(ctx context.Context, q sup.RestoreRequest) (sup.RestorePlan, error) {
	by := reqctx.Requester(ctx)
	return n.backups.Restore(ctx, q, by)
}

// CancelBackups cancels the backup or restore with an ID from supervisor.BackupStatus.Tasks, or all if id is empty,
// and returns them. A cancelled restore replaces no volume, and starts the children that it has stopped. A restore
// that has begun to bind its volumes cannot be cancelled.
func (n *Node) CancelBackups(ctx context.Context, id string) ([]sup.BackupTask, error) {
	return n.backups.Cancel(ctx, id)
}

func (n *Node) newBackups() *backup.Service {
	dir, _ := filepath.Abs(filepath.Join(n.cfg.DataDir, "restic")) // the node has opened data_dir
	return backup.New(n.host, backup.Config{
		Dir: dir, Volumes: n.volumes, Decrypt: n.secrets.Value, OpenBundle: n.bundles.Open, GrantOf: n.access.GrantOf,
		Commands: func() volumes.Commands {
			if r := n.commands.Runner(); r != nil {
				return r
			}
			return nil
		},
	})
}
