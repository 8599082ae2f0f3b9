//go:build integration

package clustertest

import (
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// clusterWithOldFailure returns a cluster whose agent a1 has crashed and returned.
func clusterWithOldFailure(t *testing.T, behaviors ...actor.Behavior) *cluster {
	c := newCluster(t, 1, 2, func(cfg *node.Config) {
		cfg.Exec, cfg.Behaviors = node.ExecConfig{}, actor.NewRegistry()
		cfg.Behaviors.Register(behaviors...)
	})
	c.start("n1", "a1", "a2")
	c.ready()
	c.stop("a1")
	c.start("a1")
	c.ready()
	return c
}

func eventCount(t *testing.T, n *node.Node, of sup.EventType) float64 {
	families, err := n.Metrics().Gather()
	expect.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "supnode_events_total" && m.GetLabel()[0].GetValue() == string(of) {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

// A promoted agent receives the whole log while its call is in progress.
func TestReplayedFailureCutsNoCallAndIsNotCounted(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		began, finish := make(chan struct{}), make(chan struct{})
		slow := actor.New("counter", func(*actor.Context, struct{}) (int, error) { return 0, nil })
		countUp := actor.DefineCall[int, int]("counter.add")
		actor.OnCall(slow, countUp, func(c *actor.Context, _, _ int) (int, error) {
			close(began)
			select {
			case <-finish:
			case <-c.Done():
			}
			return 0, nil
		})
		c, ctx := clusterWithOldFailure(t, slow), bounded(t, 2*await.Timeout)
		caller := c.nodes["a2"]
		children := []sup.ChildSpec{{ID: "a", Behavior: "counter"}}
		_, err := sup.Ensure(ctx, caller, sup.Options{Name: "app", Selector: sup.OnNode("a1"), Children: children})
		expect.NoError(t, err)
		result := make(chan error, 1)
		go func() {
			_, err := countUp.Call(ctx, caller.Ref("app", "a"), 1)
			result <- err
		}()
		select {
		case <-began:
		case err := <-result:
			t.Fatalf("the call returned %v", err)
		}
		_, err = c.nodes["n1"].AddServer(ctx, "a2")
		expect.NoError(t, err)
		_, err = caller.Drain(ctx, "a2")
		expect.NoError(t, err)
		await.True(t, "a2 has seen a new event", func() bool { return eventCount(t, caller, sup.EventNodeDraining) > 0 })
		close(finish)
		expect.NoError(t, <-result)
		if count := eventCount(t, caller, sup.EventNodeFailureDetected); count != 0 {
			t.Errorf("a2 has counted %v old failures", count)
		}
	})
}

func TestSubscriberWithoutLeaderGetsNoHistory(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := clusterWithOldFailure(t)
		old, err := c.nodes["n1"].LastEvent(t.Context())
		expect.NoError(t, err)
		c.stop("n1")
		c.stop("a2")
		c.start("a2")
		var first atomic.Uint64
		defer c.nodes["a2"].OnLifecycleEvent(func(e sup.Event) { first.CompareAndSwap(0, e.ID) })()
		c.start("n1")
		await.True(t, "an event arrives", func() bool { return first.Load() != 0 })
		if first.Load() != old+1 {
			t.Errorf("the first event is %d, want %d", first.Load(), old+1)
		}
	})
}
