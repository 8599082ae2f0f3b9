package describe

import (
	"cmp"
	"fmt"

	"github.com/supnode/supnode/supervisor"
)

// BackupTask names a backup or a restore, such as "restore 1f3a of shop/data".
func BackupTask(t supervisor.BackupTask) string {
	if t.Name == "prune" {
		return "prune " + t.ID
	}
	return fmt.Sprintf("%s %s of %s", t.Action, t.ID, cmp.Or(t.Name, "all volumes"))
}

// RestoreProgress describes the step of a running restore.
func RestoreProgress(p supervisor.RestoreProgress) string {
	if p.Step == "downloading" {
		return fmt.Sprintf("downloaded %s of %s", Size(p.Bytes), Size(p.Total))
	}
	return p.Step + " the children"
}
