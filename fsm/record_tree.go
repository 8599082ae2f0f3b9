package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// tree holds the data of a top-level supervisor that outlives its child records: manifest history
// (retention_revisions.go), checkpoints (edit_checkpoints.go) and the children to resume (retention_tree.go). From state
// version 3 on, every top-level supervisor that is not stopped has one.
type tree struct {
	treeHeader
	// retained are the direct children at the last stop, until the next start succeeds.
	retained      []*Child
	retainedBytes int64
	// detached are the checkpoints of children that have no record now.
	detached checkpointSet
	// shelved are the checkpoints that the start in progress does not inherit. They are deleted if
	// it succeeds and restored otherwise.
	shelved checkpointSet
	// removed are the keys that wait for their supervisor to be added again (edit_removed_keys.go), and
	// the unclaimed checkpoints (edit_unclaimed.go).
	removed removedKeys
	counted int64 // this tree's share of State.evictable
}

// treeHeader is the part of a tree that Capture copies by value. The data it points to is immutable.
type treeHeader struct {
	Name      sup.Name        `cbor:"1,keyasint"`
	Edit      sup.Incarnation `cbor:"2,keyasint"`           // generation and index of the last edit
	Revisions []*revision     `cbor:"3,keyasint,omitempty"` // oldest first
	Pending   *sup.Spec       `cbor:"4,keyasint,omitempty"` // manifest of the start or apply in progress
	Stopped   *Supervisor     `cbor:"5,keyasint,omitempty"` // the record to which retained belongs
	Retains   bool            `cbor:"6,keyasint,omitempty"` // retained is valid, even if empty
	Resuming  bool            `cbor:"7,keyasint,omitempty"` // see tree.startMode
	Failed    uint64          `cbor:"8,keyasint,omitempty"` // index at which checkpoints were last orphaned
	// Attempted has the sorted manifest IDs of the direct children that applies have set out to change
	// since the last revision, or "" for a template. The list distinguishes the effects of failed applies
	// from manual changes; see mixedVersions.
	Attempted []sup.ChildID `cbor:"9,keyasint,omitempty" since:"5"`
	By        string        `cbor:"590,keyasint,omitempty" since:"5"` // who requested the latest start or apply
	Keeping   bool          `cbor:"740,keyasint,omitempty" since:"6"` // see tree.startMode
	// LegacyDefaults has the children of State.HasLegacyDefaults. They outlive their records.
	LegacyDefaults []sup.Key `cbor:"830,keyasint,omitempty" since:"7"`
	Applying       bool      `cbor:"840,keyasint,omitempty" since:"7"` // see tree.startMode
	Completed      bool      `cbor:"841,keyasint,omitempty" since:"7"` // the last stop was an auto-shutdown
	// HasKeys is set while the tree is stopped and has state, which exempts it from eviction. Before
	// version 12, only the state of keys counts.
	HasKeys bool `cbor:"990,keyasint,omitempty" since:"8"`
	// Attempts has the last applies that failed, and those that then restored the last revision. Oldest first.
	Attempts []*attempt `cbor:"1690,keyasint,omitempty" since:"13"`

	Maintenance *Maintenance `cbor:"1740,keyasint,omitempty" since:"13"`
	// KeptRoutes has the routes at the last stop, until the next start has ended.
	KeptRoutes []keptRoute `cbor:"1741,keyasint,omitempty" since:"13"`
}

// attempt is an apply that added no revision. It is immutable.
type attempt struct {
	Revision uint64      `cbor:"1,keyasint"` // the last one at that time
	Wall     int64       `cbor:"2,keyasint"`
	By       string      `cbor:"3,keyasint,omitempty"`
	Images   []sup.Image `cbor:"4,keyasint,omitempty"`
	Code     sup.Code    `cbor:"5,keyasint,omitempty"` // empty if it restored Revision
	Child    sup.Name    `cbor:"6,keyasint,omitempty"`
	Detail   string      `cbor:"7,keyasint,omitempty"`
}

func (a *attempt) hasFailed() bool { return a.Code != "" }

// lastApplyFailed reports whether the history ends with a failure.
func (t *tree) lastApplyFailed() bool {
	if len(t.Attempts) == 0 || len(t.Revisions) == 0 {
		return false
	}
	last := t.Attempts[len(t.Attempts)-1]
	return last.hasFailed() && last.Revision == t.lastRevision().Number
}

// imagesOf returns the distinct images of a manifest.
func imagesOf(manifest *sup.Spec) (images []sup.Image) {
	for _, source := range manifest.Images() {
		images = append(images, source.Image)
	}
	return slices.Compact(images)
}

// attempted reports whether Attempted has id.
func (t *tree) attempted(id sup.ChildID) bool {
	_, found := slices.BinarySearch(t.Attempted, id)
	return found
}

// TopLevel returns the top-level supervisor of the tree that contains n.
func TopLevel(n sup.Name) sup.Name {
	top, _, _ := strings.Cut(string(n), "/")
	return sup.Name(top)
}

// within reports whether a supervisor equals another or is its descendant.
func within(n, of sup.Name) bool {
	return n == of || strings.HasPrefix(string(n), string(of)+"/")
}

// detachedCheckpoint is the checkpoint of a child that has no record. It is immutable.
type detachedCheckpoint struct {
	Key  sup.Key `cbor:"1,keyasint"`
	Kept *Kept   `cbor:"2,keyasint"`
	// Orphan is set if only another apply can bring the child back. Orphans may be evicted.
	Orphan bool `cbor:"3,keyasint,omitempty"`
	// Record is set for a dynamic child that returns with its sub-supervisor. Kept may then be nil.
	Record *Child `cbor:"840,keyasint,omitempty" since:"7"`
	// Behavior is that of the child. It is empty for a generated child, and if it is unknown.
	Behavior string `cbor:"1540,keyasint,omitempty" since:"12"`
}

func (d *detachedCheckpoint) isTentative() bool { return d.Kept != nil && d.Kept.Tentative }

// isKey reports whether d belongs to a key, which is a child of a sub-supervisor's template whose ID its
// caller chose. No other worker has a Record.
func (d *detachedCheckpoint) isKey() bool { return d.Record != nil && !d.Record.IsSupervisor() }

// isBelow reports whether d is a descendant of the child k.
func (d *detachedCheckpoint) isBelow(k sup.Key) bool {
	return within(d.Key.Supervisor, k.Supervisor.Sub(k.Child))
}

// checkpointSet holds detached checkpoints in a deterministic order. The zero value is empty.
type checkpointSet struct {
	ordered.Map[sup.Key, detachedCheckpoint]
	bytes, orphanBytes int64
	records            map[sup.Name]map[sup.ChildID]*Child // has no empty maps
}

func (m *checkpointSet) put(d *detachedCheckpoint) {
	if m.Len() == 0 {
		m.Map = ordered.NewMap(func(d *detachedCheckpoint) sup.Key { return d.Key })
		m.records = map[sup.Name]map[sup.ChildID]*Child{}
	}
	m.take(d.Key)
	ordered.Add(&m.Map, d)
	m.count(d, 1)
	if n := d.Key.Supervisor; d.Record != nil {
		if m.records[n] == nil {
			m.records[n] = map[sup.ChildID]*Child{}
		}
		m.records[n][d.Key.Child] = d.Record
	}
}

// setRecord replaces the Record at k, and keeps the checkpoint. record may be nil.
func (m *checkpointSet) setRecord(k sup.Key, record *Child) {
	old := cmp.Or(m.Get(k), &detachedCheckpoint{})
	if kept := m.take(k); kept != nil || record != nil {
		m.put(&detachedCheckpoint{Key: k, Kept: kept, Record: record, Behavior: old.Behavior})
	}
}

// forget deletes the checkpoint at k, and keeps the Record.
func (m *checkpointSet) forget(k sup.Key) {
	d := m.Get(k)
	m.take(k)
	if d != nil && d.Record != nil {
		m.put(&detachedCheckpoint{Key: k, Orphan: d.Orphan, Record: d.Record})
	}
}

// recordsOf returns the records of the children of n, in their start order.
func (m *checkpointSet) recordsOf(n sup.Name) (records []*Child) {
	for _, c := range m.records[n] { // any order: they are sorted below
		records = append(records, c)
	}
	return slices.SortedFunc(slices.Values(records), func(a, b *Child) int {
		return cmp.Or(byStartOrder(a, b), cmp.Compare(a.Spec.ID, b.Spec.ID))
	})
}

// hasRecordsWithin reports whether the set has the record of a descendant of n.
func (m *checkpointSet) hasRecordsWithin(n sup.Name) bool {
	for of := range m.records { // any order: the result is the same
		if within(of, n) {
			return true
		}
	}
	return false
}

// take removes and returns a checkpoint, or returns nil.
func (m *checkpointSet) take(k sup.Key) *Kept {
	d := m.Get(k)
	if d == nil {
		return nil
	}
	ordered.Delete(&m.Map, k)
	m.count(d, -1)
	delete(m.records[k.Supervisor], k.Child)
	if len(m.records[k.Supervisor]) == 0 {
		delete(m.records, k.Supervisor)
	}
	return d.Kept
}

// takeIf removes and returns the checkpoints that match.
func (m *checkpointSet) takeIf(match func(*detachedCheckpoint) bool) (taken []*detachedCheckpoint) {
	for d := range m.All() {
		if match(d) {
			taken = append(taken, d)
		}
	}
	for _, d := range taken {
		m.take(d.Key)
	}
	return taken
}

// count adds the size of d to the totals if sign is 1, and subtracts it if sign is -1.
func (m *checkpointSet) count(d *detachedCheckpoint, sign int64) {
	size := sign * int64(recordOverhead+d.Kept.size())
	if d.Record != nil {
		size += sign * childSize(d.Record.Spec)
	}
	m.bytes += size
	if d.Orphan {
		m.orphanBytes += size
	}
}

// revision is a manifest that was started or applied successfully. It is immutable.
type revision struct {
	Number   uint64       `cbor:"1,keyasint"`
	Index    uint64       `cbor:"2,keyasint"`
	Wall     int64        `cbor:"3,keyasint"`
	Spec     *sup.Spec    `cbor:"4,keyasint"` // packed; see manifest
	Size     int64        `cbor:"5,keyasint"`
	Changes  []sup.Change `cbor:"6,keyasint,omitempty"` // the first differences from the previous revision
	More     int          `cbor:"7,keyasint,omitempty"` // the number of further differences
	Runs     []int        `cbor:"8,keyasint,omitempty"` // see packReplicas
	Children int          `cbor:"9,keyasint,omitempty"` // direct children, counting every replica
	By       string       `cbor:"590,keyasint,omitempty" since:"5"`
}

// manifest returns the manifest as it was prepared for the log, with replicas expanded.
func (r *revision) manifest() *sup.Spec { return unpackReplicas(r.Spec, r.Runs) }

func (r *revision) setManifest(spec *sup.Spec) {
	r.Spec, r.Runs = packReplicas(spec)
	r.Size, r.Children = specSize(r.Spec), len(spec.Children)
}

// manifest returns the last successful manifest, or nil.
func (t *tree) manifest() *sup.Spec {
	if t == nil || len(t.Revisions) == 0 {
		return nil
	}
	return t.lastRevision().manifest()
}

// oldRevisions returns all revisions but the newest.
func (t *tree) oldRevisions() []*revision { return t.Revisions[:max(len(t.Revisions)-1, 0)] }

// lastRevision returns the newest revision, which must exist.
func (t *tree) lastRevision() *revision { return t.Revisions[len(t.Revisions)-1] }

// orphanedAt returns the index of the last entry that orphaned one of the tree's checkpoints.
func (t *tree) orphanedAt() uint64 { return t.Failed }

func (t *tree) setOrphanedAt(index uint64) { t.Failed = index }

func (t *tree) retain(children ...*Child) {
	t.retained = append(t.retained, children...)
	for _, c := range children {
		t.retainedBytes += childSize(c.Spec)
		if c.Schedule != nil {
			t.retainedBytes += c.Schedule.historySize()
		}
	}
}

// retainedSpec returns the manifest that a resume starts.
func (t *tree) retainedSpec() sup.Spec {
	spec := *t.Stopped.Spec
	spec.Children = make([]sup.ChildSpec, len(t.retained))
	for i, c := range t.retained {
		spec.Children[i] = *c.Spec
	}
	return spec
}

// firstOrder returns the NextOrder with which the stopped supervisor starts again. Adding the children
// of spec brings the counter back to its old value, so no id is reused (S34).
func (t *tree) firstOrder(spec *sup.Spec) uint64 {
	return t.Stopped.NextOrder - min(t.Stopped.NextOrder, uint64(len(spec.Children)))
}

// dynamicChildren returns the retained children that came from no manifest, not even from that of a
// failed apply, and that next does not declare.
func (t *tree) dynamicChildren(next *sup.Spec) []*Child {
	switch {
	case t.Stopped.hasTemplate():
		return t.retained
	case len(t.Revisions) == 0: // the first start was interrupted
		return nil
	}
	declared := map[sup.ChildID]bool{}
	for _, m := range []*sup.Spec{t.manifest(), next} {
		for i := range m.Children {
			declared[m.Children[i].ID] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(t.retained), func(c *Child) bool {
		return declared[c.Spec.ID] || c.Spec.ReplicaOf != "" || t.attempted(c.Spec.ID)
	})
}

// hasData reports whether a start from a manifest would delete anything without KeepData.
func (t *tree) hasData() bool {
	return t.detached.Len() > 0 || t.removed.Len() > 0 || len(t.dynamicChildren(&sup.Spec{})) > 0
}
