package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/warning"
	"github.com/supnode/supnode/node/internal/admission"
)

// admission returns the checks of this server.
func (s *server) admission() *admission.Checker {
	n := s.node
	return &admission.Checker{
		Leader: n.cfg.Name, View: s.replica.FSM.View,
		Keys: n.secrets, Ports: n.publisher, Bundles: n.bundles.Leader(s), Images: n.images.Leader(s), Nodes: n.preflight,
		CheckRoutePorts: n.routes.CheckRoutePorts, HasValidCertificate: n.routes.HasValidCertificate,
	}
}

// dryRun answers a QueryChanges with the verdict that an apply of its manifest would get.
func (s *server) dryRun(ctx context.Context, q Query) (Answer, error) {
	mode := admission.Drift
	if q.PullImages {
		mode = admission.DryRun
	}
	apply := &fsm.ApplyManifest{Spec: *q.Manifest, KeepImages: q.KeepImages, Pull: q.Pull, NewVolumes: q.NewVolumes, AllowDataLoss: q.AllowDataLoss}
	verdict := s.admission().Admit(ctx, fsm.Command{ApplyManifest: apply}, mode)
	if err := ctx.Err(); err != nil { // an interrupted check has no verdict
		return Answer{}, err
	}
	q.Manifest = &verdict.Command.ApplyManifest.Spec
	a, err := s.answer(q)
	a.Fails, a.Images = verdict.Problem, verdict.Resolved
	a.addWarnings(verdict.Warnings)
	return a, err
}

func (a *Answer) addWarnings(warnings []warning.Warning) {
	messages, kinds := warning.Split(warnings)
	a.Apart, a.ApartKinds = append(a.Apart, messages...), append(a.ApartKinds, kinds...)
}

// unfitStarts checks the targets of moves.
func (n *Node) unfitStarts(ctx context.Context, starts []fsm.Start) []bool {
	if s := n.server(); s != nil {
		return s.admission().Unfit(ctx, starts)
	}
	return make([]bool, len(starts))
}
