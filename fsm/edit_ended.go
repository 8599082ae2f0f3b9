package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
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
	spec, exit := *c.ownSpec(), *c.LastExit
	spec.Args, spec.Names, exit.Detail = nil, nil, truncate(exit.Detail, maxReason)
	ended := &Child{Key: c.Key, Spec: &spec, LastNode: c.LastNode, StartedAt: c.StartedAt, LastExit: &exit}
	ended.RestartCount, ended.PlannedRestarts = c.RestartCount, c.PlannedRestarts
	all := slices.DeleteFunc(slices.Clone(rec.Ended), func(old *Child) bool { return old.Key == c.Key })
	all = append(all, ended)
	tx.edit(sv).Ended = all[max(0, len(all)-MaxEnded):]
}

// maxFailedStarts bounds State.failedStarts.
const maxFailedStarts = 32

// recordFailedStart remembers an apply whose start is being undone. The supervisor's record is about to be
// removed, but users still need the reason and the logs.
func (tx *txn) recordFailedStart(sv *supervisor, p *sup.Problem) {
	f := failedStart{Name: sv.record.Name, At: tx.wall, Reason: string(p.Code)}
	if p.Child != "" {
		f.Reason = string(p.Child) + ": " + f.Reason
	}
	for c := range sv.children.All() {
		if c.Spec.Behavior == sup.ExecBehavior && len(f.Commands) < MaxEnded {
			f.Commands = append(f.Commands, c.Key.Child)
		}
	}
	all := append(slices.Clone(tx.failedStarts), f)
	tx.failedStarts = all[max(0, len(all)-maxFailedStarts):]
}

// forgetFailedStart deletes the record of a failed start of n, and reports whether there was such a
// record.
func (tx *txn) forgetFailedStart(n sup.Name) bool {
	i := slices.IndexFunc(tx.failedStarts, func(f failedStart) bool { return f.Name == n })
	if i >= 0 {
		tx.failedStarts = slices.Concat(tx.failedStarts[:i], tx.failedStarts[i+1:])
	}
	return i >= 0
}
