package client

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// SetUpBackups makes the cluster save its volumes and its state to a restic repository. env holds RESTIC_PASSWORD
// and the variables of the storage. initialized is set if the repository did not exist. One with the backups of
// another cluster is refused unless takeOver is set. It needs the admin role.
func (c *Client) SetUpBackups(ctx context.Context, repository string, env map[string]string, takeOver bool) (initialized bool, err error) {
	r := post("backups", "setup").with(map[string]any{"repository": repository, "env": env, "take_over": takeOver})
	r.repeatable = true
	result, err := fetch[struct{ Initialized bool }](ctx, c, r)
	return result.Initialized, err
}

// Backups describes the last backup of each volume and of the cluster's state.
func (c *Client) Backups(ctx context.Context) (supervisor.BackupStatus, error) {
	return fetch[supervisor.BackupStatus](ctx, c, get("backups"))
}

// RunBackup makes a backup now and waits for it. name is that of a supervisor.BackupInfo, or empty for all
// volumes and the state.
func (c *Client) RunBackup(ctx context.Context, name string) (supervisor.BackupStatus, error) {
	r := post("backups", "run").param("name", name)
	r.repeatable = true
	return fetch[supervisor.BackupStatus](ctx, c, r)
}

// BackupHistory lists the complete backups in the repository, newest first. If name is not empty, it lists only
// those of that volume.
func (c *Client) BackupHistory(ctx context.Context, name string) ([]supervisor.Backup, error) {
	result, err := fetch[struct{ Backups []supervisor.Backup }](ctx, c, get("backups", "history").param("name", name))
	return result.Backups, err
}

// RestoreVolumes downloads backups, stops the children that have their volumes, and starts them on the new
// copies. It needs the admin role, and is not repeated once a node may have acted on it.
func (c *Client) RestoreVolumes(ctx context.Context, q supervisor.RestoreRequest) (supervisor.RestorePlan, error) {
	r := post("backups", "restore").with(q)
	r.message, r.repeatable = !q.DryRun, q.DryRun
	return fetch[supervisor.RestorePlan](ctx, c, r)
}

// CancelBackups cancels the backup or restore with an ID from supervisor.BackupStatus.Tasks, or all if id is empty,
// and returns them. A cancelled restore replaces no volume, and starts the children that it has stopped. A restore
// that has begun to bind its volumes cannot be cancelled.
func (c *Client) CancelBackups(ctx context.Context, id string) ([]supervisor.BackupTask, error) {
	r := post("backups", "cancel").param("id", id)
	r.repeatable = true
	result, err := fetch[struct{ Cancelled []supervisor.BackupTask }](ctx, c, r)
	return result.Cancelled, err
}
