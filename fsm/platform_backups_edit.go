package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
)

// maxBackupText bounds each text of a record, so that the records of MaxBindings volumes fit in a snapshot's header.
const maxBackupText = 512

// recordBackup replaces the backup record with the same key, and drops the obsolete records.
func (tx *txn) recordBackup(c *RecordBackup) Result {
	// The record of a volume is obsolete once the volume is no longer bound to a copy of its data. The
	// three records that belong to no volume stay, if the cluster version knows them.
	obsolete := func(r *BackupRecord) bool {
		if r.Key == RestoreBackup {
			return !tx.has(feature.SafeRestores)
		}
		return r.Key != StateBackup && r.Key != PruneBackup && tx.Volume(r.Key).Copy == ""
	}
	r := c.Record
	if obsolete(&r) {
		return stale()
	}
	r.Failure, r.Output = truncate(r.Failure, maxBackupText), truncate(r.Output, maxBackupText)
	r.Replaced = r.Replaced[max(0, len(r.Replaced)-maxRetired):]
	kept := slices.DeleteFunc(slices.Clone(tx.backups), func(old *BackupRecord) bool { return old.Key == r.Key || obsolete(old) })
	i, _ := slices.BinarySearchFunc(kept, r.Key, compareBackup)
	tx.backups = slices.Insert(kept, i, &r)
	return Result{Status: OK}
}
