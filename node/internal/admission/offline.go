package admission

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	sup "github.com/supnode/supnode/supervisor"
)

// AdmitOffline runs the checks against a state alone, as if every node could start every command and had all its ports
// free. It serves simulations, whose manifests must name no secrets, bundles or images.
func AdmitOffline(s *fsm.State, cmd fsm.Command) (fsm.Command, *sup.Problem) {
	c := &Checker{View: func(read func(*fsm.State)) { read(s) }, Ports: willingNodes{}, Nodes: willingNodes{}, Images: noImages{}}
	c.CheckRoutePorts = c.Ports.CheckPorts
	r := c.Admit(context.Background(), cmd, Submit)
	return r.Command, r.Problem
}

type willingNodes struct{}

func (willingNodes) CheckPorts(context.Context, fsm.Services) *sup.Problem { return nil }

func (willingNodes) Check(_ context.Context, starts []fsm.Start) preflight.Result {
	return preflight.Evaluate(starts, func(sup.NodeName, int) (string, bool) { return "", true })
}

func (willingNodes) Unfit(_ context.Context, starts []fsm.Start) []bool {
	return make([]bool, len(starts))
}

type noImages struct{}

func (noImages) Pin(_ context.Context, spec sup.Spec) (sup.Spec, *sup.Problem) { return spec, nil }

func (noImages) Inspect(sup.Image) (_ podman.Image, known bool) { return podman.Image{}, false }

func (noImages) ResolveLinks(_ context.Context, _ sup.ImageSource, paths []string) []string {
	return paths
}

func (noImages) Prefetch(context.Context, []fsm.Start) {}

func (noImages) SecretWarnings(*sup.Spec) []string { return nil }
