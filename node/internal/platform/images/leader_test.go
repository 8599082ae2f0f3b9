package images

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// When the leader's host is lost, its successor places the children before any node has reported to it.
func TestNewLeaderKnowsWhoLacksAnImage(t *testing.T) {
	const image sup.Image = "registry.example.com/web@sha256:0"
	key, local := podman.Key(image), New(&service.Host{Log: hclog.NewNullLogger()}, nil, 0, nil)
	local.lastPlan.Store(&Plan{Lacking: map[sup.Image][]sup.NodeName{key: {"n2"}}})
	l := local.Leader(nil)
	if got := l.Lacking(image); !slices.Equal(got, []sup.NodeName{"n2"}) {
		t.Errorf("before any report, %v lack the image", got)
	}
	l.reported["n2"] = podman.Status{Stored: []sup.Image{key}}
	if got := l.Lacking(image); len(got) > 0 {
		t.Errorf("after n2 has reported the image, %v lack it", got)
	}
}

func TestImagesAreHeldUntilTheirRequestEnds(t *testing.T) {
	const image sup.Image = "registry.example.com/web@sha256:0"
	l := New(&service.Host{Log: hclog.NewNullLogger()}, nil, 0, nil).Leader(nil)
	ctx, end := context.WithCancel(t.Context())
	l.hold(ctx, image)
	if got := l.heldImages(); !slices.Equal(got, []sup.Image{podman.Key(image)}) {
		t.Errorf("during the request, %v are held", got)
	}
	end()
	if got := l.heldImages(); len(got) > 0 {
		t.Errorf("after the request, %v are held", got)
	}
}

type noServers struct{ service.Node }

func (noServers) IsServer(sup.NodeName) bool { return false }

// A child of a template that names no image is stored with the tag of its request.
func TestPlanPullsOnlyPinnedImages(t *testing.T) {
	pinned := sup.Image("registry.example.com/web@sha256:" + strings.Repeat("0", 64))
	l := New(&service.Host{Node: noServers{}, Log: hclog.NewNullLogger()}, nil, 0, nil).Leader(nil)
	use := &fsm.BundleUse{Nodes: map[sup.NodeName]bool{"n2": true}}
	l.uses = map[sup.ImageSource]*fsm.BundleUse{{Image: pinned}: use, {Image: "registry.example.com/web:1"}: use}
	l.usesAt = time.Now().Add(time.Hour) // they stay current
	if got := l.plan(PlanRequest{Node: "n2"}).Pull; len(got) != 1 || got[0].Image != pinned {
		t.Errorf("plan() pulls %v, want only %s", got, pinned)
	}
}
