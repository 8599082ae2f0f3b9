package fsm

import (
	"cmp"

	sup "github.com/supnode/supnode/supervisor"
)

// The keys of the BackupRecords that belong to no volume.
var (
	StateBackup   = sup.Key{Child: "state"}   // the backups of the cluster's state
	PruneBackup   = sup.Key{Child: "prune"}   // the check of the repository, and the deletion of old backups
	RestoreBackup = sup.Key{Child: "restore"} // the restore in progress
)

// BackupRecord holds the last success and the last failure of a volume's backups. It is immutable. The
// leader plans and reports from it, but only the repository says what can be restored. Times are the leader's
// wall clock in Unix ns.
type BackupRecord struct {
	Key sup.Key `cbor:"1,keyasint"`
	// The other fields, except Replaced, are valid only for this Repository and this Copy. Copy identifies
	// what was backed up: a directory of the volume (Volume.Copy), or the cluster.
	Repository string `cbor:"2,keyasint,omitempty"`
	Copy       string `cbor:"3,keyasint,omitempty"`

	First    int64 `cbor:"4,keyasint,omitempty"` // when the first success began
	Last     int64 `cbor:"5,keyasint,omitempty"` // when the last success began
	Size     int64 `cbor:"6,keyasint,omitempty"`
	Duration int64 `cbor:"7,keyasint,omitempty"`

	// A success clears these.
	FailingSince int64  `cbor:"8,keyasint,omitempty"`
	FailedAt     int64  `cbor:"9,keyasint,omitempty"`
	Failure      string `cbor:"10,keyasint,omitempty"`
	Output       string `cbor:"11,keyasint,omitempty"`

	Replaced []string `cbor:"12,keyasint,omitempty"` // the copies that restores have retired, oldest first

	// These describe the last success.
	Final    uint64 `cbor:"13,keyasint,omitempty" since:"7,optional"` // for the last backup of a volume that no manifest names: its Version
	Mismatch bool   `cbor:"14,keyasint,omitempty" since:"7,optional"` // the archive's paths do not match those in the volume
	Contents string `cbor:"15,keyasint,omitempty" since:"7,optional"` // for StateBackup, a digest of what a rebuild needs

	// These describe the last failure.
	FailedPolicy string `cbor:"16,keyasint,omitempty" since:"7,optional"` // a digest of the policy
	LongPauses   int    `cbor:"17,keyasint,omitempty" since:"7,optional"` // consecutive pauses that reached its max_pause

	// These belong to PruneBackup.
	Damaged    bool     `cbor:"18,keyasint,omitempty" since:"7,optional"` // the last check has found errors
	Broken     []string `cbor:"19,keyasint,omitempty" since:"7,optional"` // the short IDs of the snapshots with errors
	RepairedAt int64    `cbor:"20,keyasint,omitempty" since:"7,optional"` // when damage was last repaired; earlier backups are due again

	// Stopped, for RestoreBackup, lists the children that must be started again, also by another leader.
	Stopped []sup.Key `cbor:"21,keyasint,omitempty" since:"7"`
}

// RecordBackup stores a record, and drops those of volumes that are no longer bound. It is stale for such a
// volume.
type RecordBackup struct {
	Record BackupRecord `cbor:"1,keyasint"`
}

func compareBackup(r *BackupRecord, k sup.Key) int {
	return cmp.Or(cmp.Compare(r.Key.Supervisor, k.Supervisor), cmp.Compare(r.Key.Child, k.Child))
}
