package admission

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// deferNestedWaits keeps the deployed restart intensity of the sub-supervisors in a group until the cluster version lets
// an apply change it in place. Before that, their new default would restart them, although the file is unchanged.
func (r *candidate) deferNestedWaits(context.Context) *sup.Problem {
	if r.Kind != fsm.IntentUpdate || !r.isWritten() {
		return nil
	}
	var spec sup.Spec
	var isDeferred bool
	r.View(func(s *fsm.State) {
		if !feature.NestedWaits.In(s.Version()) {
			spec = r.Spec.Clone()
			isDeferred = keepIntensities(s, spec.Name, &spec, false)
		}
	})
	if isDeferred {
		r.setSpec(spec)
		r.warn(warning.Setting, fmt.Sprintf("the sub-supervisors of %s give up as before; "+
			"they wait from the first apply after `supnode cluster upgrade`", spec.Name))
	}
	return nil
}

// keepIntensities reports whether it has changed m, the manifest of supervisor n.
func keepIntensities(s *fsm.State, n sup.Name, m *sup.Spec, isInGroup bool) (changed bool) {
	rec := s.Supervisor(n)
	if isInGroup && rec != nil && request.WaitsByDefault(m) && *rec.Spec.Intensity == sup.DefaultIntensity {
		m.Intensity, changed = new(sup.DefaultIntensity), true
	}
	for _, c := range m.Children {
		if c.Supervisor != nil {
			changed = keepIntensities(s, n.Sub(c.ID), c.Supervisor, isInGroup || m.Strategy.InOrder()) || changed
		}
	}
	return changed
}
