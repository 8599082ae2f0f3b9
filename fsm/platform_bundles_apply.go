package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// namedBundles returns the bundles that a request brings into the state, or the problem that one of them
// is not listed, which means that it was never uploaded or has been deleted.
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
		if apply, p := s.resolveRollback(c.Rollback); p == nil {
			digests = apply.Spec.Bundles()
		}
		if i := slices.IndexFunc(digests, func(d sup.Digest) bool { return s.Bundle(d) == nil }); i >= 0 {
			return nil, conflict(sup.Key{Supervisor: c.Rollback.Name},
				"revision %d needs bundle %s, which was deleted; upload it again with `supnode bundles put`",
				c.Rollback.Revision, digests[i].Short())
		}
	}
	return digests, s.checkBundles(digests)
}
