package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// recordRemoved records the last exit of a removed child, without its args, which may be large.
// Sub-supervisors have their own records.
func (tx *txn) recordRemoved(sv *supervisor, c *Child) {
	rec := sv.record
	if !tx.has(feature.EndedChildren) || c.LastExit == nil || c.IsSupervisor() {
		return
	}
	if len(rec.Ended) >= MaxEnded && rec.stopping() && c.LastExit.Reason == sup.ExitShutdown {
		return // a shutdown must not displace the records of failures
	}
	spec, exit := *c.Spec, *c.LastExit
	spec.Args, spec.Names, exit.Detail = nil, nil, truncate(exit.Detail, MaxReason)
	ended := &Child{Key: c.Key, Spec: &spec, LastNode: c.LastNode, StartedAt: c.StartedAt, LastExit: &exit}
	ended.RestartCount, ended.PlannedRestarts = c.RestartCount, c.PlannedRestarts
	all := slices.DeleteFunc(slices.Clone(rec.Ended), func(old *Child) bool { return old.Key == c.Key })
	all = append(all, ended)
	tx.edit(sv).Ended = all[max(0, len(all)-MaxEnded):]
}
