package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// States of earlier versions need this file when `supnode cluster upgrade` raises them, or a log replays that.

// migrate converts a state that was just upgraded from an earlier version.
func (tx *txn) migrate(from int) {
	if !feature.RetainedTrees.In(from) && tx.has(feature.RetainedTrees) {
		tx.migrateToV3()
	}
	if !feature.GroupRerunsIdle.In(from) && tx.has(feature.GroupRerunsIdle) {
		// In earlier versions, a reverted apply could leave a finished child out of its group's restart.
		for sv := range tx.supervisors.All() {
			if op := sv.record.Op; op != nil && op.Down != 0 {
				tx.queueGroup(sv)
			}
		}
	}
	if !feature.DerivedVersions.In(from) && tx.has(feature.DerivedVersions) {
		tx.migrateMixed()
	}
	if !feature.VolumeDefaults.In(from) && tx.has(feature.LegacyDefaults) {
		tx.markLegacyDefaults()
	}
	if !feature.SavedState.In(from) && tx.has(feature.SavedState) {
		tx.migrateSavedState()
	}
	if !feature.RetainedKeys.In(from) && tx.has(feature.RetainedKeys) {
		tx.migrateRetainedKeys()
	}
	if !feature.LastingState.In(from) && tx.has(feature.LastingState) {
		tx.migrateLastingState()
	}
	if !feature.VolumeDefaults.In(from) && tx.has(feature.VolumeDefaults) {
		for sv := range tx.supervisors.All() {
			for c := range sv.children.All() {
				if tx.isStateful(c.Spec) {
					tx.editChild(sv, c).Stateful = true
				}
			}
		}
	}
}

// markLegacyDefaults marks the web servers that the defaults of version 6 would treat as databases.
func (tx *txn) markLegacyDefaults() {
	for k, spec := range tx.startableWorkers {
		if !hasRouteAndVolume(spec) {
			continue
		}
		if t := tx.editTree(TopLevel(k.Supervisor)); t != nil && !slices.Contains(t.LegacyDefaults, k) {
			t.LegacyDefaults = append(slices.Clip(t.LegacyDefaults), k)
		}
	}
}

// migrateSavedState fills in Op.Returning and Completed. Earlier versions do not tell an auto-shutdown
// from a deliberate stop, and an apply runs a batch again after either.
func (tx *txn) migrateSavedState() {
	for t := range tx.trees.All() {
		sv := tx.supervisors.Get(t.Name)
		if sv.record.hasUnaddedChildren() {
			tx.editOp(sv).Returning = t.legacyReturning()
		}
		// Stops(false) holds for any auto_shutdown that can stop the supervisor.
		t.Completed = sv.record.Reason == sup.ReasonShutdown && sv.record.Spec.AutoShutdown.Stops(false)
	}
}

// migrateRetainedKeys protects the keys that an eviction, or the end of an apply, would have deleted.
func (tx *txn) migrateRetainedKeys() {
	isLeftOver := tx.leftOverOrphans()
	for t := range tx.trees.All() {
		tx.editTree(t.Name)
		tx.retainKeys(t, isLeftOver)
		if t.startMode() == startApply {
			for _, d := range t.shelved.takeIf((*detachedCheckpoint).isKey) {
				t.removed.put(d)
			}
		}
		if tx.Supervisor(t.Name).Status == sup.StatusStopped {
			tx.exemptKeys(t)
		}
	}
}

// migrateLastingState protects the checkpoints that an eviction, or the end of an apply, would have deleted.
func (tx *txn) migrateLastingState() {
	isLeftOver := tx.leftOverOrphans()
	for t := range tx.trees.All() {
		tx.editTree(t.Name)
		tx.retainCheckpoints(t, isLeftOver)
		t.detached.adoptOrphans(func(d *detachedCheckpoint) bool { return !isLeftOver(d) })
		t.shelved.adoptOrphans(func(*detachedCheckpoint) bool { return true }) // they return if the start fails
		if tx.Supervisor(t.Name).Status == sup.StatusStopped {
			tx.exemptKeys(t)
		}
	}
}

// adoptOrphans protects the orphans that match from eviction.
func (set *checkpointSet) adoptOrphans(match func(*detachedCheckpoint) bool) {
	for _, d := range set.takeIf(func(d *detachedCheckpoint) bool { return d.Orphan && match(d) }) {
		adopted := *d
		adopted.Orphan = false
		set.put(&adopted)
	}
}

// leftOverOrphans matches the orphaned checkpoints. In an upgrade to version 12 or later, it omits those of children
// that a start has yet to add, because the start looks for them only in tree.detached.
func (s *State) leftOverOrphans() func(*detachedCheckpoint) bool {
	awaited := keySet{}
	for sv := range s.supervisors.All() {
		if op := sv.record.Op; op != nil && s.has(feature.LastingState) {
			awaited.add(sv.record.Name, &sup.Spec{Children: op.Rest})
		}
	}
	return func(d *detachedCheckpoint) bool { return d.Orphan && !awaited[d.Key] }
}

// migrateMixed replaces Supervisor.Mixed by Attempted. The failed manifests are not known, so every
// child may have been changed.
func (tx *txn) migrateMixed() {
	for sv := range tx.supervisors.All() {
		rec := sv.record
		failed := rec.Mixed || rec.Rollout != nil && rec.Rollout.Kind == sup.RolloutApply && rec.Rollout.Status != sup.RolloutSucceeded
		if !failed || tx.trees.Get(rec.Name) == nil {
			continue
		}
		t := tx.editTree(rec.Name)
		var ids []sup.ChildID
		for _, m := range []*sup.Spec{t.manifest(), t.Pending} {
			for i := 0; m != nil && i < len(m.Children); i++ {
				ids = append(ids, m.Children[i].ManifestID())
			}
		}
		for _, c := range slices.AppendSeq(slices.Clone(t.retained), sv.children.All()) {
			ids = append(ids, c.Spec.ManifestID())
		}
		slices.Sort(ids)
		t.Attempted = slices.Compact(ids)
		tx.edit(sv).Mixed = false
	}
}

// migrateToV3 creates the trees of running supervisors. It also repairs two inconsistencies that version 2
// can reach. These are an invalid restart window, and a name that no worker holds. Before the upgrade,
// Apply has to reproduce both and Check has to accept them, because replicas that run the older release
// compute the same state.
func (tx *txn) migrateToV3() {
	for sv := range tx.supervisors.All() {
		rec := sv.record
		if TopLevel(rec.Name) == rec.Name && rec.Status != sup.StatusStopped {
			tx.ensureTree(rec.Name)
		}
		if !tx.validWindow(rec) {
			stamps := slices.Sorted(slices.Values(rec.Stamps))
			tx.edit(sv).Stamps = slices.DeleteFunc(stamps, func(at int64) bool { return at > tx.clock && !rec.intensity().Waits() })
		}
	}
	tx.names.ReleaseAll(func(k sup.Key) bool { return !tx.canHoldName(k) })
}
