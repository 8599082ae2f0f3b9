// Package images resolves the tags of container images and has nodes pull them before they are needed
// (docs/guides/containers.md).
//
// Nothing about images is replicated except the digests in the specs. As with bundles, the leader asks
// nodes to pull when a request waits for that. Otherwise each node that runs containers polls the
// leader for its plan, pulls what it lacks and removes the rest.
package images

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// methodPull makes a node pull an image: pullRequest → pullReply.
const methodPull = "image.pull"

const (
	// planInterval is how often a node polls the leader.
	planInterval = 3 * time.Second
	// collectInterval is how often a node compares its images with Podman's.
	collectInterval = time.Minute
)

type pullRequest struct {
	Image       sup.Image       `cbor:"1,keyasint"`
	Credentials sup.SecretValue `cbor:"2,keyasint,omitempty"`
}

type pullReply struct {
	Digest  sup.Digest       `cbor:"1,keyasint,omitempty"`
	Failure string           `cbor:"2,keyasint,omitempty"`
	Config  *sup.ImageConfig `cbor:"3,keyasint,omitempty" since:"5"`
}

// Plan tells a node which images to pull and to keep.
type Plan struct {
	Pull []pullRequest `cbor:"1,keyasint,omitempty"` // images that the node may have to run, and lacks
	Keep []sup.Image   `cbor:"2,keyasint,omitempty"` // the keys of current and previous images
	// Lacking has the nodes that lack each image in use, by key. Servers keep it for the moment at which they
	// become the leader and have no reports yet.
	Lacking map[sup.Image][]sup.NodeName `cbor:"3,keyasint,omitempty" since:"5,optional"`
}

// Node is the service's view of the local node.
type Node interface {
	// ImagePlan calls Leader.Plan.
	ImagePlan(context.Context, PlanRequest) (Plan, error)
	IsServer(sup.NodeName) bool
}

// PlanRequest reports a node's images and asks for its plan.
type PlanRequest struct {
	Node   sup.NodeName  `cbor:"1,keyasint"`
	Status podman.Status `cbor:"2,keyasint"`
}

// Service is the image service of one node.
type Service struct {
	Node   Node
	Engine *podman.Engine // nil if the node runs no containers
	Peers  *peers.Client
	Grace  time.Duration // how long unused images are kept
	Log    hclog.Logger

	lastPlan atomic.Pointer[Plan]
}

// Serve registers the RPC handler.
func (s *Service) Serve() {
	peers.Handle(s.Peers.Port, methodPull, func(ctx context.Context, from sup.NodeName, q pullRequest) (any, error) {
		if !s.Node.IsServer(from) {
			return nil, fmt.Errorf("node %s is not a server known to node %s", from, s.Peers.Name)
		}
		return s.pull(ctx, q), nil
	})
}

func (s *Service) pull(ctx context.Context, q pullRequest) pullReply {
	image, err := s.Engine.Pull(ctx, q.Image, q.Credentials)
	if err != nil {
		return pullReply{Failure: fsm.KeptText(err.Error())}
	}
	return pullReply{Digest: image.Digest, Config: &image.Config}
}

// Run keeps the node's images in line with the leader's plan until ctx is done.
func (s *Service) Run(ctx context.Context) {
	tick := time.NewTicker(planInterval)
	defer tick.Stop()
	for collected := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		plan, err := s.Node.ImagePlan(ctx, PlanRequest{s.Peers.Name, s.Engine.Status()})
		if err == nil {
			s.lastPlan.Store(&Plan{Lacking: plan.Lacking})
		}
		for _, q := range plan.Pull {
			s.Engine.Prefetch(q.Image, q.Credentials)
		}
		if err == nil && time.Since(collected) >= min(collectInterval, s.Grace) {
			collected, err = time.Now(), s.Engine.Collect(ctx, plan.Keep, s.Grace)
		}
		if err != nil && ctx.Err() == nil {
			s.Log.Debug("cannot update images", "error", err)
		}
	}
}
