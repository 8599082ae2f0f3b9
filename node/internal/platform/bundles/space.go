package bundles

import (
	"context"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// reclaim implements bundle.Reclaimer. It deletes one tree that the node does not have to run, and
// takes those of previous revisions last. An agent deletes the archive too.
func (s *Service) reclaim() bool {
	if s.cache == nil {
		return false
	}
	asked, unused := time.Now(), s.cache.Unused()
	if len(unused) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(s.ctx, 2*s.peers.CallTimeout())
	defer cancel()
	plan, err := s.FetchPlan(ctx, PlanRequest{Node: s.peers.Name, Unpacked: s.cache.Digests(), Linearizable: true})
	unused = slices.DeleteFunc(unused, func(d sup.Digest) bool { return slices.Contains(plan.Unpack, d) })
	if err != nil || len(unused) == 0 {
		return false
	}
	d := unused[max(0, slices.IndexFunc(unused, func(d sup.Digest) bool { return !slices.Contains(plan.Keep, d) }))]
	s.log.Info("deleting an unneeded bundle to make room", "bundle", d)
	if _, isServer := s.listedBundles(); !isServer {
		_ = s.store.Remove(d, asked) // it expires later
	}
	_ = s.cache.Remove(d, time.Now()) // an operator may have deleted the files already
	return !slices.Contains(s.cache.Unused(), d)
}
