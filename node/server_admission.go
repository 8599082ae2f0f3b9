package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/node/internal/admission"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// admission returns the checks of this server.
func (s *server) admission() *admission.Checker {
	n := s.node
	return &admission.Checker{
		Leader: n.cfg.Name, View: s.replica.FSM.View,
		Keys: n.secrets, Ports: n.publisher, Bundles: n.bundles.Leader(s), Images: n.images.Leader(s), Nodes: n.preflight,
		CheckRoutePorts: n.routes.CheckRoutePorts, HasValidCertificate: n.routes.HasValidCertificate,
		CertificateHosts: n.routes.CertificateHosts, OpenBundle: n.bundles.Open, EnvFiles: n.envFiles,
	}
}

// unfitStarts checks the targets of moves.
func (n *Node) unfitStarts(ctx context.Context, starts []fsm.Start) []bool {
	if s := n.server(); s != nil {
		return s.admission().Unfit(ctx, starts)
	}
	return make([]bool, len(starts))
}

// prepareSettings checks a change of the settings. A retry gets the recorded outcome instead.
func prepareSettings(ctx context.Context, s service.Server, r *service.Request) *sup.Problem {
	if r.Command.Set == nil || r.Retry {
		return nil
	}
	return s.(*server).checkSettings(ctx, r.Command.Set)
}

// checkSettings rejects invalid settings and a lease that would not outlast an election (D1). Raft
// timeouts are fixed at a tenth of the TTL when a process starts, so the problem's Reasons name the
// servers that must restart first. Its message has the steps for servers that cannot restart in place.
func (s *server) checkSettings(ctx context.Context, c *fsm.Set) *sup.Problem {
	var is fsm.Settings
	var version int
	s.replica.FSM.View(func(state *fsm.State) { is, version = state.Settings(), state.Version() })
	next := is.With(c)
	if wrong := next.Wrong(); len(wrong) > 0 {
		return sup.InvalidSpec(wrong)
	}
	if next.Lease() == is.Lease() {
		return nil
	}
	longest, slow, silent, slowDisk := s.members.ElectionTimeouts(ctx, next.Lease())
	lower := next.LeaseTTL < is.LeaseTTL
	var why string
	switch least := next.Lease().Least(int64(longest)); {
	case lower && len(silent) > 0: // its timeout is unknown
		why = fmt.Sprintf("lowering it requires all servers, but %s did not answer: start it or run `supnode servers rm %s`, then retry",
			textutil.List(silent), silent[0])
	case lower && slowDisk != "":
		why, slow = slowDisk, nil // no restart helps
	case len(slow) == 0:
		return nil
	case least < time.Duration(is.LeaseTTL):
		step := fmt.Sprintf("lease_ttl=%s", sup.Of(least))
		if c.HeartbeatInterval != 0 {
			step += fmt.Sprintf(" heartbeat_interval=%s", sup.Of(time.Duration(c.HeartbeatInterval)))
		}
		why = fmt.Sprintf("an election could outlast it until the servers have restarted: run `supnode "+
			"cluster set %s`, %s, then retry", step, restartAdvice(slow, version))
	default:
		why = fmt.Sprintf("an election could outlast it until the servers have restarted: %s, then retry", restartAdvice(slow, version))
	}
	p := sup.InvalidSpec([]sup.FieldError{
		{
			Location: "lease_ttl", Message: fmt.Sprintf("%s is too short for now: %s",
				sup.Of(time.Duration(next.LeaseTTL)), why),
		},
	})
	if len(silent) == 0 && feature.NextLease.In(version) {
		for _, name := range slices.Sorted(slices.Values(slow)) {
			p.Reasons = append(p.Reasons, sup.NodeReason{Node: sup.NodeName(name), Reason: "an election could outlast it"})
		}
	}
	return p
}

// restartAdvice says how to restart servers in a cluster of the given version.
func restartAdvice(servers []string, version int) string {
	advice := fmt.Sprintf("restart %s one at a time", textutil.List(servers))
	if feature.RestartInPlace.In(version) {
		advice += " (`supnode nodes restart --all` keeps commands running)"
	}
	return advice
}
