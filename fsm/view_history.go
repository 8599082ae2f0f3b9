package fsm

import (
	"slices"
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// History returns the retained revisions of a top-level supervisor, oldest first.
func (s *State) History(n sup.Name) ([]sup.Revision, *sup.Problem) {
	if p := s.checkTopLevel("list the revisions of", n); p != nil {
		return nil, p
	}
	var list []sup.Revision
	if t := s.trees.Get(n); t != nil {
		for at, r := range t.Revisions {
			changes := slices.Clone(r.Changes)
			for i, c := range changes {
				changes[i].Fields = slices.Clone(c.Fields)
				changes[i].From, changes[i].To = slices.Clone(c.From), slices.Clone(c.To)
			}
			if at > 0 {
				addRevisionValues(changes, t.Revisions[at-1].Spec, r.Spec)
			}
			list = append(list, sup.Revision{
				Revision: r.Number, Time: time.Unix(0, r.Wall).UTC(), Children: r.Children,
				Changes: changes, MoreChanges: r.More, Images: imagesOf(r.Spec), By: r.By,
			})
		}
	}
	return list, nil
}

// Attempts returns the retained applies of a top-level supervisor that added no revision, oldest first.
func (s *State) Attempts(n sup.Name) (list []sup.Attempt) {
	if t := s.trees.Get(n); t != nil {
		for _, a := range t.Attempts {
			list = append(list, sup.Attempt{
				Revision: a.Revision, Time: time.Unix(0, a.Wall).UTC(), By: a.By, Images: slices.Clone(a.Images),
				Code: a.Code, Child: a.Child, Detail: a.Detail,
			})
		}
	}
	return list
}

// addDeployState says whether the last apply of a top-level supervisor has failed, and which revision undoes it. Both
// follow from the tree, because a scale or a restart replaces the record of the rollout.
func (s *State) addDeployState(info *sup.Info, rec *Supervisor, t *tree) {
	isUnfinished := len(t.Attempted) > 0 || t.lastApplyFailed() || rec.Mixed
	if r := rec.Rollout; r != nil && !s.has(feature.DerivedVersions) {
		isUnfinished = isUnfinished || r.Kind == sup.RolloutApply && r.Status != sup.RolloutSucceeded
	}
	candidates := t.Revisions
	if !isUnfinished { // only an apply that succeeds adds a revision
		candidates = t.oldRevisions()
	}
	if len(candidates) > 0 {
		info.RollbackRevision = candidates[len(candidates)-1].Number
	}
	isDeploying := rec.applying() && rec.rolling() && rec.Op.Scaled == nil || rec.starting() && t.startMode() != startResume
	info.ApplyFailed = isUnfinished && !isDeploying && len(t.Revisions) > 0
}

// addRevisionValues fills in the old and new values of the children that differ between two packed
// manifests. A spec stores its whole command in the field args, so the names of the changed fields alone
// would not say what has changed.
func addRevisionValues(changes []sup.Change, from, to *sup.Spec) {
	size := 0
	for i, ch := range changes {
		k := changedKey(to.Name, ch)
		old, next := packedChild(from, k), packedChild(to, k)
		// A scheduled child changes without a restart, as a ChangeSet that has no values.
		changed := ch.Action == sup.ChangeRestart || ch.Action == sup.ChangeSet && ch.From == nil
		if !changed || old == nil || next == nil || size > maxValueBytes/MaxRevisions {
			continue
		}
		changes[i].Values = old.FieldChanges(*next)
		for _, v := range changes[i].Values {
			size += len(v.From) + len(v.To)
		}
	}
}

// packedChild returns the spec of a child, or of the first replica of its set, or nil.
func packedChild(manifest *sup.Spec, k sup.Key) *sup.ChildSpec {
	if parent, nested := k.Supervisor.Parent(); nested {
		sub := packedChild(manifest, parent)
		if sub == nil || sub.Supervisor == nil {
			return nil
		}
		manifest = sub.Supervisor
	}
	for i := range manifest.Children {
		c := &manifest.Children[i]
		if c.ID == k.Child || c.ReplicaOf != "" && belongsToSet(k, sup.Key{Supervisor: k.Supervisor, Child: c.ReplicaOf}) {
			return c
		}
	}
	return nil
}
