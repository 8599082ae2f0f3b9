package node

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	descSnapshotInvalid = describe("raft_snapshot_invalid", "1 if the last snapshot would not load and was discarded, so the Raft log keeps growing.")
	descCorruptions     = describe("raft_corruptions_total", "Damaged log entries and snapshots found on this server's disk while it was running.")
	descWriting         = describe("raft_write_pending_seconds", "Age of the oldest write to the Raft log that has not reached the disk.")
	descDiverged        = describe("raft_diverged_peers", "Other servers whose replicated state differs from this server's.")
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
	if err := s.replica.Store.SnapshotError(); err != nil {
		r.Checks = append(r.Checks, Check{Name: "snapshot", Detail: fmt.Sprintf(
			"%s; the log is kept and will grow: see \"Invalid state\" in docs/operating/integrity.md", err)})
	}
	if d := s.members.Divergence(); len(d.From) > 0 {
		r.Ready = r.Ready && !d.Outvoted
		r.Checks = append(r.Checks, Check{Name: "consistency", Detail: fmt.Sprintf(
			"the replicated state differs from that of %s: replace the server that differs from the majority", joinNames(d.From))})
	}
}
