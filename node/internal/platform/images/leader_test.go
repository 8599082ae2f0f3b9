package images

import (
	"context"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"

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
