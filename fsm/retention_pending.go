package fsm

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// The manifest of a start or an apply is tree.Pending until that operation ends. Only then does it
// become a revision, and only then do the checkpoints of the children that it omits become unclaimed.
// Before version 12, they are orphaned and pruned instead.
// Sub-supervisors have no tree, so these functions do nothing for them.

// treeApplying notes the manifest of an apply that begins.
func (tx *txn) treeApplying(sv *supervisor, spec sup.Spec, by string) {
	if t := tx.editTree(sv.record.Name); t != nil {
		tx.reconstructRevision(t, sv)
		t.Pending, t.By = &spec, by
	}
}

// noteAttempted adds the children that an apply of the expanded manifest spec changes to Attempted.
func (tx *txn) noteAttempted(sv *supervisor, spec *sup.Spec, changes []sup.Change) {
	t := tx.editTree(sv.record.Name)
	if t == nil || !tx.has(feature.DerivedVersions) {
		return
	}
	if sv.record.hasTemplate() { // children that start during the apply get its template too
		t.Attempted = []sup.ChildID{""} // the empty ID stands for the template
		return
	}
	changed := make(map[sup.ChildID]bool, len(changes))
	for _, ch := range changes {
		changed[ch.Child] = true
	}
	// The list is rebuilt, so that it loses the IDs that neither a manifest nor a child has any more.
	var ids []sup.ChildID
	note := func(c *sup.ChildSpec, changed bool) {
		id := c.ManifestID()
		repeatsLast := len(ids) > 0 && ids[len(ids)-1] == id // as the replicas of a set do
		if !repeatsLast && (changed || t.attempted(id)) {
			ids = append(ids, id)
		}
	}
	for _, m := range []*sup.Spec{spec, t.manifest()} {
		for i := 0; m != nil && i < len(m.Children); i++ {
			note(&m.Children[i], changed[m.Children[i].ID])
		}
	}
	for c := range sv.children.All() { // unless it is a replica, a child that neither manifest lists was added manually
		note(c.Spec, changed[c.Key.Child] && c.Spec.ReplicaOf != "")
	}
	slices.Sort(ids)
	t.Attempted = slices.Compact(ids)
}

// treeApplied notes the end of an apply.
func (tx *txn) treeApplied(n sup.Name, succeeded bool) {
	t := tx.editTree(n)
	if t == nil {
		return
	}
	if succeeded {
		tx.finishManifest(t, recordAndPrune)
	} else {
		tx.finishManifest(t, discardManifest)
	}
}

// treeScaled notes the end of an apply that scales a set. Its manifest becomes no revision, because it
// may contain part of a failed apply. Only the checkpoints of the removed replicas are deleted.
func (tx *txn) treeScaled(n sup.Name, set sup.Key, succeeded bool) {
	t := tx.editTree(n)
	if t == nil {
		return
	}
	tx.finishManifest(t, discardManifest)
	if succeeded && t.detached.orphanBytes > 0 {
		t.detached.takeIf(func(d *detachedCheckpoint) bool { return d.Orphan && belongsToSet(d.Key, set) })
	}
}

// belongsToSet reports whether k is a replica of a set or a descendant of one.
func belongsToSet(k, set sup.Key) bool {
	rest, ok := strings.CutPrefix(k.String(), set.String()+".")
	number, _, _ := strings.Cut(rest, "/")
	return ok && strings.Trim(number, "0123456789") == ""
}

// manifestAction says what becomes of the pending manifest when its operation ends.
type manifestAction uint8

const (
	discardManifest manifestAction = iota // it becomes no revision
	recordManifest                        // it becomes a revision
	recordAndPrune                        // the checkpoints of the children that it omits are deleted too
)

// finishManifest ends a start or an apply. Checkpoints without a child remain as orphans unless they are pruned.
func (tx *txn) finishManifest(t *tree, action manifestAction) {
	if action != discardManifest && t.Pending != nil { // nil if the operation began before the upgrade to version 3
		tx.addRevision(t, t.Pending)
		tx.recordRecovery(t)
		tx.pruneLegacyDefaults(t)
		tx.claimRoutes(t)
		t.Attempted = nil
	}
	tx.orphanUnexpected(t)
	if action == recordAndPrune && t.detached.orphanBytes > 0 {
		tx.pruneOrphans(t)
	}
	t.Pending = nil
}

// pruneOrphans deletes the orphaned checkpoints, except those of absent children that the pending
// manifest can bring back.
func (tx *txn) pruneOrphans(t *tree) {
	declared := t.addExpected(keySet{}, t.Name, t.Pending) // may include a child whose start_child has failed
	t.detached.takeIf(func(d *detachedCheckpoint) bool {
		isDeclared := declared[d.Key] || d.isKeyOf(t.Pending)
		mayReturn := isDeclared && tx.Child(d.Key) == nil
		return d.Orphan && !mayReturn
	})
}

// pruneLegacyDefaults removes the children from LegacyDefaults to which the pending manifest no longer
// gives a route and a volume, so that a later child with the same ID gets the current defaults.
func (tx *txn) pruneLegacyDefaults(t *tree) {
	if len(t.LegacyDefaults) == 0 {
		return
	}
	var kept []sup.Key
	for k, spec := range t.Pending.Workers(t.Name, sup.DeclaredWorkers) {
		if hasRouteAndVolume(spec) && slices.Contains(t.LegacyDefaults, k) {
			kept = append(kept, k)
		}
	}
	t.LegacyDefaults = kept
}
