package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/bundles"
	"github.com/supnode/supnode/node/internal/platform/images"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// leaderlessAgent returns an agent that knows no server, and so never finds a leader.
func leaderlessAgent(t *testing.T, stagger time.Duration) *Node {
	log := hclog.NewNullLogger()
	n := &Node{view: view.New(view.View{}), life: lifetime.New("a1", log), peers: peers.NewClient("a1", new(rpc.Port), peers.NewBook(nil, nil), fsm.Lease{})}
	n.peers.Stagger.Store(int64(stagger))
	n.router = routing.New(adapter{n}, n.peers, n.life, log)
	n.host = &service.Host{Node: adapter{n}, Peers: n.peers, Router: n.router, Life: n.life, Log: log}
	n.cfg.DataDir, n.images = t.TempDir(), images.New(n.host, nil, 0, nil)
	if err := n.openBundles(nil); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestPollsPauseAndDoNotSearchForALeader(t *testing.T) {
	for name, poll := range map[string]func(context.Context, *Node) error{
		"bundles": func(ctx context.Context, a *Node) error {
			_, err := a.bundles.FetchPlan(ctx, bundles.PlanRequest{})
			return err
		},
		"images": func(ctx context.Context, a *Node) error {
			_, err := a.images.FetchPlan(ctx, images.PlanRequest{})
			return err
		},
	} {
		for _, stagger := range []time.Duration{0, time.Second} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				err := poll(t.Context(), leaderlessAgent(t, stagger))
				took := time.Since(began)
				if _, ok := errors.AsType[*rpc.NotLeader](err); !ok || took < 4*stagger || took > 8*stagger {
					t.Errorf("%s with a stagger of %s: got %v after %s", name, stagger, err, took)
				}
			})
		}
	}
}

// A client or a starting child waits for this lookup.
func TestLookupOfOneBundleSearchesForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := leaderlessAgent(t, 0).bundles.FetchPlan(t.Context(), bundles.PlanRequest{Only: sup.DigestPrefix + "1"})
		if p, ok := errors.AsType[*sup.Problem](err); !ok || p.Code != sup.CodeNoLeader {
			t.Errorf("got %v, want %s", err, sup.CodeNoLeader)
		}
	})
}

// Without the pause, every event would make all agents of a large cluster call at the same moment.
func TestEventPollPausesOnlyInALargeClusterAfterCatchingUp(t *testing.T) {
	for _, c := range []struct {
		stagger, pause time.Duration
		behind         uint64
	}{{0, 0, 0}, {time.Second, time.Second, 0}, {time.Second, 0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			n, began := leaderlessAgent(t, c.stagger), time.Now()
			n.newestPolled.Store(c.behind)
			_, err := n.pollEvents(t.Context(), backend.Query{Kind: backend.QueryEvents, Stale: true})
			if took := time.Since(began); !hasCode(err, sup.CodeNoLeader) || took < c.pause || took > 2*c.pause {
				t.Errorf("%+v: got %v after %s", c, err, took)
			}
		})
	}
}
