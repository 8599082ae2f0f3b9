package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Backup returns the record of a volume's backups, which has only its key if there is none.
func (s *State) Backup(k sup.Key) BackupRecord {
	if i, ok := slices.BinarySearchFunc(s.backups, k, compareBackup); ok {
		return *s.backups[i]
	}
	return BackupRecord{Key: k}
}
