package backend

import (
	"io"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// RecoveryOptions selects the source of a recovery. Set either Lost or From.
type RecoveryOptions struct {
	Dir  string         // data directory of a stopped server
	Lost []sup.NodeName // all other servers, whose data is permanently lost
	From string         // path of a backup
	Node sup.NodeName   // node name, only if Dir is new

	// Backup, if set, is read instead of the file From, which then only names it in errors.
	Backup io.Reader
	// AboveToken makes all future fencing tokens exceed this value.
	AboveToken uint64
	// Salvage rebuilds a state that violates an invariant from its specs and checkpoints, and upgrades it
	// to the latest version. On a single server it needs neither Lost nor From.
	Salvage bool
	// Before, if set, is the index of a log entry that cannot be applied. That entry and all later ones
	// are discarded. On a single server it needs no Lost. It cannot be combined with From.
	Before uint64
	// Warn, if set, is called from another goroutine while the replay of an entry stalls.
	Warn func(message string)
}

// RecoveryPlan describes what a recovery will do.
type RecoveryPlan struct {
	Node        sup.NodeName
	Term, Index uint64         // of the newest entry in the log or backup
	Time        time.Time      // when the newest recovered entry was written
	Lost        []sup.NodeName // servers that must never restart with their old data
	Cluster     string         // the new cluster's UUID
	Settled     time.Duration  // delay between the first start and the start of children
	Losses      []string       // what Salvage could not keep, and the requests that Before discards
	Tokens      []string       // the names of the stored tokens; nil if the state has no list of them

	// KnowsRevocations means that Tokens takes account of what the data directory has learned.
	KnowsRevocations bool
}

// Recovery is a prepared recovery. Nothing changes until Commit is called.
type Recovery interface {
	Plan() RecoveryPlan
	// Commit writes the new cluster's data, and returns where it has kept the previous log, if any.
	Commit(now time.Time) (kept string, err error)
	// MissingBundles returns the files of the bundles that the state lists, but the directory lacks.
	MissingBundles() (files []string)
	Close() error
}
