package admission

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// checkOrigin keeps a Compose project that is named after its directory from replacing a project from
// elsewhere, whose volumes it would get. A manifest without an origin leaves the recorded one.
func (r *candidate) checkOrigin(context.Context) *sup.Problem {
	if !r.isWritten() || r.Kind == fsm.IntentAdd {
		return nil
	}
	var recorded *sup.Origin
	r.View(func(s *fsm.State) {
		if rec := s.Supervisor(r.Spec.Name); rec != nil {
			recorded = rec.Spec.Origin
		}
		if last := s.LastManifest(r.Spec.Name); recorded == nil && last != nil {
			recorded = last.Origin
		}
	})
	switch requested := r.Spec.Origin; {
	case recorded == nil:
	case requested == nil:
		spec := *r.Spec
		spec.Origin = recorded
		r.setSpec(spec)
	case requested.NamedAfterDirectory && !requested.Same(*recorded):
		return refuse(sup.Key{Supervisor: r.Spec.Name}, fmt.Sprintf(
			"the project %s is named after its directory, but a project of that name was applied from %s; "+
				"to deploy this one beside it, pass -p NEW_NAME, or to replace it and take over its volumes, pass -p %[1]s", r.Spec.Name, recorded))
	}
	return nil
}
