package fsm

import (
	"cmp"

	sup "github.com/supnode/supnode/supervisor"
)

// The keys of the BackupRecords that belong to no volume.
var (
	StateBackup = sup.Key{Child: "state"} // the backups of the cluster's state
	PruneBackup = sup.Key{Child: "prune"} // the deletion of old backups
)

// BackupRecord holds the last success and the last failure of a volume's backups. It is immutable. The
// leader plans and reports from it, but only the repository says what can be restored. Times are the leader's
// wall clock in Unix ns.
type BackupRecord struct {
	Key sup.Key `cbor:"1,keyasint"`
	// The other fields, except Replaced, hold only for this repository and this copy or cluster.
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
}

// RecordBackup stores a record, and drops those of volumes that are no longer bound. It is stale for such a
// volume.
type RecordBackup struct {
	Record BackupRecord `cbor:"1,keyasint"`
}

func compareBackup(r *BackupRecord, k sup.Key) int {
	return cmp.Or(cmp.Compare(r.Key.Supervisor, k.Supervisor), cmp.Compare(r.Key.Child, k.Child))
}
