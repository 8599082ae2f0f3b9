package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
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

// usesOf collects the users and the eligible nodes of each bundle or image. The function needs returns the
// bundles or images of one spec.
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
				for _, n := range s.evaluateStart(k, spec).Nodes {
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
		for held := range sv.specs(currentSpecs) {
			c := held.child
			if !c.IsSupervisor() && !sameCommand(previous, c, rec.hasTemplate()) {
				add(string(rec.Name.Sub(cmp.Or(c.Spec.ReplicaOf, c.Key.Child))), c.Key, *c.Spec)
			}
			previous = c
		}
		for held := range s.trees.Get(rec.Name).specs(previousRevision | lastRevision) {
			for _, d := range needs(held.asChild()) {
				use(d)
			}
		}
	}
	return uses
}

// sameCommand reports whether c repeats the command of previous, as a replica or as a child of the
// same template.
func sameCommand(previous, c *Child, fromTemplate bool) bool {
	if previous == nil {
		return false
	}
	sameSet := c.Spec.ReplicaOf != "" && c.Spec.ReplicaOf == previous.Spec.ReplicaOf
	haveCommands := len(c.Spec.Args) > 0 && len(previous.Spec.Args) > 0
	return (fromTemplate || sameSet) && haveCommands && slices.Equal(c.Spec.Args[0], previous.Spec.Args[0])
}

// UnusedBundles returns the command that unlists the bundles that no spec refers to and that were
// not touched within grace, in nanoseconds. It returns nil if there are none.
func (m *Image) UnusedBundles(grace int64) *UnlistBundles {
	const withOldRevisions = true
	c := &UnlistBundles{Before: m.head.Clock - grace}
	referenced := m.referencedBundles(withOldRevisions)
	for _, b := range m.head.Bundles {
		if b.Touched < c.Before && referenced[b.Digest] == "" {
			c.Digests = append(c.Digests, b.Digest)
		}
	}
	if len(c.Digests) == 0 {
		return nil
	}
	return c
}

// DeleteBundle returns the command that unlists a bundle on request. From version 5 on, earlier
// revisions may still name the bundle, because a rollback checks for it.
func (m *Image) DeleteBundle(d sup.Digest) (*UnlistBundles, *sup.Problem) {
	if !slices.ContainsFunc(m.head.Bundles, func(b *Bundle) bool { return b.Digest == d }) {
		return nil, &sup.Problem{Code: sup.CodeNotRetained, Detail: fmt.Sprintf("bundle %s does not exist", d)}
	}
	withRevisions, remedy := !feature.DeletedBundles.In(m.head.Version), "apply a manifest without it, or stop and purge the supervisor"
	if withRevisions {
		remedy = "earlier revisions count until you run `supnode cluster upgrade`; " + remedy
	}
	if user := m.referencedBundles(withRevisions)[d]; user != "" {
		return nil, conflict(sup.Key{Supervisor: user}, "bundle %s is used by supervisor %s; %s", d.Short(), user, remedy)
	}
	return &UnlistBundles{Digests: []sup.Digest{d}, Before: m.head.Clock}, nil
}

// referencedBundles returns a supervisor that names each bundle.
func (m *Image) referencedBundles(withOldRevisions bool) map[sup.Digest]sup.Name {
	found, scope := map[sup.Digest]sup.Name{}, everySpec
	if !withOldRevisions {
		scope &^= olderRevisions | previousRevision
	}
	for held := range m.specs(scope) {
		for _, d := range held.asChild().Bundles() {
			found[d] = TopLevel(held.of)
		}
	}
	return found
}
