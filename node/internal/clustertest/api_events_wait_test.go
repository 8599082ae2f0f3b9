//go:build integration

package clustertest

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// A waiting client receives events as they happen, on any node, even one without a replica.
func TestEventWaitWorksOnEveryNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, nil)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	ctx := bounded(t, await.Timeout)
	now, err := backend.Of(c.nodes["n1"]).Read(ctx, backend.Query{Kind: backend.QueryEvents})
	if err != nil {
		t.Fatal(err)
	}
	type got struct {
		name sup.NodeName
		ans  backend.Answer
		err  error
	}
	answers := make(chan got)
	for name, n := range c.nodes {
		go func() {
			a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryEvents, Stale: true, Since: now.LastEvent, Wait: backend.MaxWait})
			answers <- got{name, a, err}
		}()
	}
	if _, err := backend.Of(c.nodes["n2"]).Do(ctx, startSupervisor(sleeper("w1")), ""); err != nil {
		t.Fatal(err)
	}
	for range c.nodes {
		g := <-answers
		if g.err != nil || len(g.ans.Events) == 0 || g.ans.Events[0].ID != now.LastEvent+1 {
			t.Errorf("%s: %+v, %v", g.name, g.ans.Events, g.err)
		}
	}
	// With no events, the wait times out.
	newest, err := backend.Of(c.nodes["a1"]).Read(ctx, backend.Query{Kind: backend.QueryEvents, Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []sup.NodeName{"n1", "a1"} {
		a, err := backend.Of(c.nodes[name]).Read(ctx, backend.Query{Kind: backend.QueryEvents, Stale: true, Since: newest.LastEvent, Wait: 50 * time.Millisecond})
		if err != nil || len(a.Events) != 0 {
			t.Errorf("%s: %+v, %v", name, a.Events, err)
		}
	}
	// A far-future id is not reported as too old.
	for _, name := range []sup.NodeName{"n1", "a1"} {
		a, err := backend.Of(c.nodes[name]).Read(ctx, backend.Query{Kind: backend.QueryEvents, Since: math.MaxUint64})
		if err != nil || len(a.Events) != 0 {
			t.Errorf("%s: %+v, %v", name, a.Events, err)
		}
	}
	// The wait also ends when the caller's context is done or the node stops.
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := backend.Of(c.nodes["n1"]).Read(short, backend.Query{Kind: backend.QueryEvents, Stale: true, Since: newest.LastEvent + 1000, Wait: backend.MaxWait}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	ended := make(chan error, 1)
	go func() {
		_, err := backend.Of(c.nodes["n3"]).Read(ctx, backend.Query{Kind: backend.QueryEvents, Stale: true, Since: newest.LastEvent + 1000, Wait: backend.MaxWait})
		ended <- err
	}()
	c.stop("n3")
	if err := <-ended; code(err) != sup.CodeNoLeader {
		t.Errorf("%v", err)
	}
}
