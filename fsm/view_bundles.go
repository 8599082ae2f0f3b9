package fsm

import (
	"cmp"
	"reflect"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// maxBundleUsers bounds BundleUse.Users.
const maxBundleUsers = 100

// BundleUse describes who needs a bundle or an image now.
type BundleUse struct {
	Users []string              // children, replica sets and templates
	Nodes map[sup.NodeName]bool // nodes that could run one of them
}

// BundleUses returns the bundles of the supervisors that are not stopped. Those of the last two
// revisions are included even if they have no users, because a rollback would need them.
func (s *State) BundleUses() map[sup.Digest]*BundleUse {
	if len(s.bundles) == 0 {
		return nil
	}
	return usesOf(s, sup.ChildSpec.Bundles)
}

// ImageUses is like BundleUses for container images.
func (s *State) ImageUses() map[sup.ImageSource]*BundleUse { return usesOf(s, sup.ChildSpec.Images) }

func usesOf[K comparable](s *State, needs func(sup.ChildSpec) []K) map[K]*BundleUse {
	type placed struct {
		need  K
		class string
	}
	uses, seen := map[K]*BundleUse{}, map[placed]bool{}
	use := func(d K) *BundleUse {
		if uses[d] == nil {
			uses[d] = &BundleUse{Nodes: map[sup.NodeName]bool{}}
		}
		return uses[d]
	}
	add := func(user string, k sup.Key, spec sup.ChildSpec) {
		spec.MaxPerNode = 0 // a full node may have room after a failover
		for _, d := range needs(spec) {
			u := use(d)
			if len(u.Users) < maxBundleUsers && !slices.Contains(u.Users, user) {
				u.Users = append(u.Users, user)
			}
			if class := (placed{d, s.PlacementClass(&Child{Key: k, Spec: &spec})}); !seen[class] {
				seen[class] = true
				for _, n := range s.start(k, spec).Nodes {
					u.Nodes[n.Name] = true
				}
			}
		}
	}
	for sv := range s.supervisors.All() {
		rec := sv.record
		if rec.Status == sup.StatusStopped {
			continue
		}
		if template := rec.Spec.ChildTemplate; template != nil {
			add(string(rec.Name), sup.Key{Supervisor: rec.Name}, *template)
		}
		var previous *Child
		for c := range sv.children.All() {
			if !c.IsSupervisor() && !sameCommand(previous, c, rec.simple()) {
				add(string(rec.Name.Sub(cmp.Or(c.Spec.ReplicaOf, c.Key.Child))), c.Key, *c.Spec)
			}
			previous = c
		}
		if t := s.trees.Get(rec.Name); t != nil {
			for _, r := range t.Revisions[max(len(t.Revisions)-2, 0):] {
				for _, d := range needs(sup.ChildSpec{Supervisor: r.Spec}) {
					use(d)
				}
			}
		}
	}
	return uses
}

// sameCommand reports whether c repeats the command of previous, as a replica or as a child of the
// same template.
func sameCommand(previous, c *Child, fromTemplate bool) bool {
	return previous != nil && (fromTemplate || c.Spec.ReplicaOf != "" && c.Spec.ReplicaOf == previous.Spec.ReplicaOf) &&
		len(c.Spec.Args) > 0 && len(previous.Spec.Args) > 0 && slices.Equal(c.Spec.Args[0], previous.Spec.Args[0])
}

// UnusedBundles returns the command that unlists the bundles that no spec refers to and that were
// not touched within grace, in nanoseconds. It returns nil if there are none.
func (m *Image) UnusedBundles(grace int64) *UnlistBundles {
	c, referenced := &UnlistBundles{Before: m.head.Clock - grace}, m.referencedBundles()
	for _, b := range m.head.Bundles {
		if b.Touched < c.Before && !referenced[b.Digest] {
			c.Digests = append(c.Digests, b.Digest)
		}
	}
	if len(c.Digests) == 0 {
		return nil
	}
	return c
}

// referencedBundles searches the records by reflection, so that it cannot miss a new field that
// holds a spec. Staged manifests are checked when their request commits.
func (m *Image) referencedBundles() map[sup.Digest]bool {
	found := map[sup.Digest]bool{}
	for _, sv := range m.supervisors {
		findBundles(reflect.ValueOf([]any{sv.record, sv.children}), found)
	}
	for _, t := range m.trees {
		findBundles(reflect.ValueOf([]any{t.header, t.retained}), found)
	}
	return found
}

func findBundles(v reflect.Value, found map[sup.Digest]bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		findBundles(v.Elem(), found)
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			findBundles(v.Index(i), found)
		}
	case reflect.Struct:
		if t := v.Type(); t == reflect.TypeFor[sup.Spec]() || t == reflect.TypeFor[sup.ChildSpec]() {
			for _, d := range v.Interface().(interface{ Bundles() []sup.Digest }).Bundles() {
				found[d] = true
			}
			return
		}
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				findBundles(field, found)
			}
		}
	}
}
