package fsm

import (
	"cmp"
	"fmt"
	"slices"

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
