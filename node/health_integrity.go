package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/health"
)

// These are the limits of the alerts SupnodeDiskStalled and SupnodeDiskCorruption too.
const stalledAfter, corruptionMemory = 5 * time.Second, time.Hour

var (
	descSnapshotInvalid = describe("raft_snapshot_invalid",
		"1 if the last snapshot would not load and was discarded, so the Raft log keeps growing.")
	descCorruptions = describe("raft_corruptions_total",
		"Damaged log entries and snapshots found on this server's disk while it was running.")
	descWriting  = describe("raft_write_pending_seconds", "Age of the oldest write to the Raft log that has not reached the disk.")
	descDiverged = describe("raft_diverged_peers", "Other servers whose replicated state differs from this server's.")
)

func (s *server) collectIntegrity(to chan<- prometheus.Metric) {
	writing, _ := s.replica.Store.Writing()
	to <- prometheus.MustNewConstMetric(descWriting, prometheus.GaugeValue, writing.Seconds())
	to <- prometheus.MustNewConstMetric(descSnapshotInvalid, prometheus.GaugeValue, boolValue(s.replica.Store.SnapshotError() != nil))
	to <- prometheus.MustNewConstMetric(descCorruptions, prometheus.CounterValue, float64(s.replica.Corruptions()))
	to <- prometheus.MustNewConstMetric(descDiverged, prometheus.GaugeValue, float64(len(s.members.Divergence().From)))
}

// checkIntegrity adds a failed check for each integrity problem. Only an outvoted replica becomes
// unready: the other problems show on all servers at once, while the cluster still works.
func (s *server) checkIntegrity(r *Ready) {
	if fault := s.invalidSnapshot(); fault != "" {
		r.Checks = append(r.Checks, Check{Name: "snapshot", Detail: fault + ": " + health.SnapshotInvalid.Remedy})
	}
	if fault := s.divergence(); fault != "" {
		r.Ready = r.Ready && !s.members.Divergence().Outvoted
		r.Checks = append(r.Checks, Check{Name: "consistency", Detail: fault + ": " + health.ReplicasDiverged.Remedy})
	}
}

// The following methods describe a fault for both Ready and Problems, or return "".

func (s *server) invalidSnapshot() string {
	if err := s.replica.Store.SnapshotError(); err != nil {
		return fmt.Sprintf("%s; the log is kept and will grow", err)
	}
	return ""
}

func (s *server) divergence() string {
	if d := s.members.Divergence(); len(d.From) > 0 {
		return "the replicated state differs from that of " + joinNames(d.From)
	}
	return ""
}

func (s *server) missingLog() string {
	log := store.Path(s.node.id.RaftDir())
	if _, err := os.Lstat(log); errors.Is(err, fs.ErrNotExist) {
		return fmt.Sprintf("%s was removed while in use and will be lost when the process exits: copy it from /proc/%d/fd first",
			log, os.Getpid())
	}
	return ""
}

func (s *server) stalledWrite(limit time.Duration) string {
	if writing, _ := s.replica.Store.Writing(); writing >= limit && s.lackOfRoom() == "" {
		return fmt.Sprintf("stalled: a write to %s has been pending for %s",
			store.Path(s.node.id.RaftDir()), writing.Round(time.Millisecond))
	}
	return ""
}

func (s *server) recentCorruption() string {
	if at := s.replica.LastCorruption(); time.Since(at) < corruptionMemory {
		return fmt.Sprintf("it found damaged Raft data at %s, which it replaces with a snapshot", at.UTC().Format(time.RFC3339))
	}
	return ""
}
