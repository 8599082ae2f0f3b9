package admission

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// resolveNetworks gives a container that names no network and has no port a private one. A stored spec without a
// network has the host's, so that is how network: host is stored.
func (r *candidate) resolveNetworks(context.Context) (p *sup.Problem) {
	if !r.isWritten() || len(r.Spec.Images()) == 0 {
		return nil
	}
	var hasDefault bool
	r.View(func(s *fsm.State) { hasDefault = feature.CommandDefaults.In(s.Version()) })
	r.setSpec(r.Spec.WithNetworks(func(k sup.Key, c *sup.ChildSpec) sup.Network {
		switch {
		case !c.LacksNetwork(): // it names the host's
			return ""
		case c.HasOwnNetwork(): // it has container_port
			return sup.NetworkPrivate
		case !hasDefault:
			return ""
		}
		if was, isDeployed := r.deployed()[k]; isDeployed && was.spec.LacksNetwork() && p == nil {
			p = refuse(k, fmt.Sprintf("%s uses the host's network, but a container now gets a private one by default; "+
				"add `network: host` to keep its ports open on the host, or `network: private` to close them", was))
		}
		return sup.NetworkPrivate
	}))
	return p
}
