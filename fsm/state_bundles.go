package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Bundles returns the listed bundles, sorted by digest. The result must not be modified.
func (s *State) Bundles() []*Bundle { return s.bundles }

// Bundle returns a listed bundle, or nil.
func (s *State) Bundle(d sup.Digest) *Bundle {
	if i, listed := s.bundleAt(d); listed {
		return s.bundles[i]
	}
	return nil
}

func (s *State) bundleAt(d sup.Digest) (int, bool) {
	return slices.BinarySearchFunc(s.bundles, d, func(b *Bundle, d sup.Digest) int { return cmp.Compare(b.Digest, d) })
}

// namedBundles returns the bundles that a request brings into the state, or the problem that one of
// them is not listed.
func (s *State) namedBundles(c *Command) (digests []sup.Digest, p *sup.Problem) {
	switch {
	case !s.has(feature.Bundles):
	case c.StartSupervisor != nil && !s.createdOnce(c.StartSupervisor):
		digests = c.StartSupervisor.Spec.Bundles()
	case c.ApplyManifest != nil:
		digests = c.ApplyManifest.Spec.Bundles()
	case c.StartChild != nil && c.StartChild.Spec != nil:
		digests = c.StartChild.Spec.Bundles()
	case c.Rollback != nil && s.has(feature.DeletedBundles):
		if apply, p := s.ResolveRollback(c.Rollback); p == nil {
			digests = apply.Spec.Bundles()
		}
		if i := slices.IndexFunc(digests, func(d sup.Digest) bool { return s.Bundle(d) == nil }); i >= 0 {
			return nil, conflict(sup.Key{Supervisor: c.Rollback.Name},
				"revision %d needs bundle %s, which was deleted; upload it again with `supnode bundles put`", c.Rollback.Revision, digests[i].Short())
		}
	}
	return digests, s.checkBundles(digests)
}

// checkBundles refuses digests that are not listed.
func (s *State) checkBundles(digests []sup.Digest) *sup.Problem {
	for _, d := range digests {
		if s.Bundle(d) == nil {
			return sup.InvalidSpec([]sup.FieldError{{Location: "bundle", Message: NotUploaded(d)}})
		}
	}
	return nil
}

// NotUploaded describes a bundle that is not listed.
func NotUploaded(d sup.Digest) string {
	return fmt.Sprintf("bundle %s was never uploaded, or was deleted after an hour without use; upload it with `supnode bundles put`", d)
}
