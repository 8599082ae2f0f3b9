package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A stopped tree keeps its routes, so that its visitors get status 503 instead of another app or a failed handshake.
// No admission reads them.

// keepRoutes records the routes of a top-level supervisor that is about to stop.
func (tx *txn) keepRoutes(t *tree, sv *supervisor) {
	if !tx.has(feature.StoppedRoutes) {
		return
	}
	var kept []keptRoute
	seen := map[sup.Key]bool{}
	for held := range sv.specs(currentSpecs | ownManifest) {
		for k, c := range held.workers(sup.DeclaredWorkers) {
			if c.Route != nil && !seen[k] {
				seen[k], kept = true, append(kept, keptRoute{Owner: k, Route: c.Route})
			}
		}
	}
	t.KeptRoutes = kept
}

// claimRoutes takes the routes of a tree's pending manifest from the stopped trees, so that they do not return to
// those when this tree is removed.
func (tx *txn) claimRoutes(claimant *tree) {
	claimed := map[string]bool{}
	for _, c := range claimant.Pending.Workers(claimant.Name, sup.DeclaredWorkers) {
		if c.Route == nil {
			continue
		}
		for _, host := range c.Route.AllHosts() {
			claimed[host+c.Route.Path] = true
		}
	}
	if len(claimed) == 0 {
		return
	}
	for t := range tx.trees.All() {
		for i, kept := range t.KeptRoutes {
			for _, host := range kept.Route.AllHosts() {
				if claimed[host+kept.Route.Path] && !slices.Contains(kept.Claimed, host) {
					kept.Claimed = append(slices.Clip(kept.Claimed), host)
					edited := slices.Clone(t.KeptRoutes)
					edited[i] = kept
					tx.editTree(t.Name).KeptRoutes = edited
				}
			}
		}
	}
}
