package admission

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// An imageUse is the image of a child or a replica set, whose ID is relative to the manifest's supervisor.
type imageUse struct {
	child sup.ChildID
	image sup.Image
}

func imageUses(spec *sup.Spec) (uses []imageUse) {
	for k, c := range spec.Workers(spec.Name, sup.DeclaredWorkers) {
		id := strings.TrimPrefix(k.String(), string(spec.Name)+"/")
		if k.Child == "" {
			id += "child_template"
		}
		for _, source := range c.Images() {
			uses = append(uses, imageUse{sup.ChildID(id), source.Image})
		}
	}
	return slices.CompactFunc(uses, func(a, b imageUse) bool { return a.child == b.child })
}

// noteKeptImages finds the children whose tags got a recorded digest, and warns if another child runs the
// same tag with another digest. The two manifests differ from r.Spec only in their digests.
func (r *candidate) noteKeptImages(requested, recorded *sup.Spec) {
	tags, final := imageUses(requested), imageUses(r.Spec)
	users := map[sup.Image][]imageUse{}
	for i, tag := range tags {
		users[tag.image] = append(users[tag.image], final[i])
	}
	r.keptFor = map[sup.Image][]sup.ChildID{}
	for i, kept := range imageUses(recorded) {
		tag := tags[i].image
		if kept.image == tag {
			continue
		}
		r.keptFor[kept.image] = append(r.keptFor[kept.image], kept.child)
		if j := slices.IndexFunc(users[tag], func(other imageUse) bool { return other.image != kept.image }); j >= 0 {
			r.warn(warning.Setting, fmt.Sprintf("%s will run in two versions, because %s keeps its digest and %s has another; "+
				"pass --pull to update both", tag, kept.child, users[tag][j].child))
		}
		delete(users, tag) // one warning is enough
	}
}
