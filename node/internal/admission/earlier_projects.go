package admission

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Up to release 0.13, the converter wrote a Compose project as the cluster stores it: without escapes, and without
// network: host. The supnode command still does so for a cluster below version 13, whose leader may be of that release.

// restateEarlierProject rewrites such a project as today's converter would write it, so that it keeps its meaning.
func (r *candidate) restateEarlierProject(context.Context) *sup.Problem {
	if !r.Spec.Compose || !r.isWritten() && !r.Stored {
		return nil
	}
	var isExplicit bool
	r.View(func(s *fsm.State) { isExplicit = feature.ExplicitProjects.In(s.Version()) })
	origin := r.Spec.Origin
	isConverted := !r.Stored && origin != nil && origin.Directory != "" // an export has no origin
	if r.isEarlierProject = !isExplicit || isConverted && !origin.Explicit; !r.isEarlierProject {
		return r.checkSavedConversion()
	}
	spec := r.Spec.Escaped()
	if isConverted {
		spec = spec.WithNetworks(func(sup.Key, *sup.ChildSpec) sup.Network { return sup.NetworkHost })
	}
	r.setSpec(spec)
	return nil
}

// checkSavedConversion refuses a container that may be a service on the host's network in the output of an earlier
// supnode convert. The converter writes init: false, which few people do.
func (r *candidate) checkSavedConversion() *sup.Problem {
	for _, d := range declarations(r.Spec) {
		if r.Stored || !d.spec.LacksNetwork() || d.spec.HasOwnNetwork() {
			continue
		}
		if init := d.command().Init; init != nil && !*init {
			return refuse(d.key, fmt.Sprintf("%s names no network, which an earlier conversion of a Compose file meant as the host's; "+
				"convert the file again, or add `network: host` or `network: private`", d))
		}
	}
	return nil
}
