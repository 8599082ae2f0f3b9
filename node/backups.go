package node

import (
	"context"
	"path/filepath"

	"github.com/supnode/supnode/node/internal/volumes"
	"github.com/supnode/supnode/node/internal/volumes/backup"
	sup "github.com/supnode/supnode/supervisor"
)

// SetUpBackups makes the cluster save its volumes and its state to a restic repository
// (docs/guides/backups.md). env holds RESTIC_PASSWORD and the variables of the storage. initialized is set if
// the repository did not exist. One with the backups of another cluster is refused unless takeOver is set.
func (n *Node) SetUpBackups(ctx context.Context, repository string, env map[string]string, takeOver bool) (initialized bool, err error) {
	by, _ := ctx.Value(askerKey{}).(string)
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
// copies. The restore continues if ctx ends.
func (n *Node) RestoreVolumes(ctx context.Context, q sup.RestoreRequest) (sup.RestorePlan, error) {
	by, _ := ctx.Value(askerKey{}).(string)
	return n.backups.Restore(ctx, q, by)
}

func (n *Node) newBackups() *backup.Service {
	dir, _ := filepath.Abs(filepath.Join(n.cfg.DataDir, "restic")) // the node has opened data_dir
	return backup.New(n.host, backup.Config{
		Dir: dir, Volumes: n.volumes, Decrypt: n.secrets.Value, OpenBundle: n.bundles.Open,
		Commands: func() volumes.Commands {
			if r := n.commands.Runner(); r != nil {
				return r
			}
			return nil
		},
	})
}
