package fsm

import (
	"slices"
	"time"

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
			var images []sup.Image
			for _, source := range r.Spec.Images() {
				images = append(images, source.Image)
			}
			list = append(list, sup.Revision{
				Revision: r.Number, Time: time.Unix(0, r.Wall).UTC(), Children: r.Children,
				Changes: changes, MoreChanges: r.More, Images: slices.Compact(images), By: r.By,
			})
		}
	}
	return list, nil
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
