//go:build integration

package clustertest

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func (c *cluster) startKeepCommand(on sup.NodeName) {
	c.t.Helper()
	child := sleeper("db")
	child.OnDisconnect, child.Selector = sup.DisconnectKeep, sup.OnNode(on)
	if _, err := backend.Of(c.nodes[on]).Do(bounded(c.t, await.Timeout), startSupervisor(child), ""); err != nil {
		c.t.Fatal(err)
	}
}

// startEmpty restarts a node with an empty data directory, without waiting for it.
func (c *cluster) startEmpty(name sup.NodeName) <-chan *node.Node {
	c.t.Helper()
	c.stop(name)
	cfg := c.configs[name]
	if err := os.RemoveAll(cfg.DataDir); err != nil {
		c.t.Fatal(err)
	}
	started, done := make(chan *node.Node, 1), make(chan struct{})
	c.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		n, err := node.Start(c.t.Context(), cfg)
		if started <- n; err != nil {
			c.t.Error(err)
			return
		}
		<-c.t.Context().Done()
		n.Close()
	}()
	return started
}

func TestReplacingServerRequiresRelease(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, func(cfg *node.Config) { cfg.FastFailover = "off" })
	c.start("n1", "n2", "n3")
	c.ready()
	ctx, lost, n := bounded(t, 2*await.Timeout), c.follower(), c.nodes[c.leader()]
	c.startKeepCommand(lost)
	started := c.startEmpty(lost)
	status := func(want sup.Status) func() bool {
		return func() bool {
			a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "pool", Child: "db"})
			return err == nil && a.Child.Status == want
		}
	}
	await.True(t, "the child is disconnected", status(sup.StatusDisconnected))
	_, err := n.ReplaceServer(ctx, lost)
	if code(err) != sup.CodeNodeInUse || !strings.Contains(err.Error(), "nodes release") {
		t.Fatalf("replace before release: %v", err)
	}
	if (membership.Change{Replace: lost}).AlreadyApplied(err) {
		t.Error("a retry would report this refusal as success")
	}
	release := node.WithIdempotencyKey(ctx, "release")
	if err := n.ReleaseNode(release, lost); err != nil {
		t.Fatal(err)
	}
	if _, err := n.ReplaceServer(ctx, lost); err != nil {
		t.Fatal(err)
	}
	<-started
	await.True(t, "the child runs again", status(sup.StatusRunning))
	if err := n.ReleaseNode(release, lost); err != nil {
		t.Errorf("the repeated release did not get the recorded outcome: %v", err)
	}
}

func TestRebuildWaitsForKeepCommands(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	c := newCluster(t, 1, 1, nil)
	c.start("n1", "a1")
	c.ready()
	c.startKeepCommand("a1")
	rebuilt := <-c.startEmpty("n1")
	waits := func() bool {
		return slices.ContainsFunc(rebuilt.Ready().Checks, func(c node.Check) bool {
			return c.Name == "bootstrap" && strings.Contains(c.Detail, "a1") && strings.Contains(c.Detail, "keep")
		})
	}
	await.True(t, "bootstrap waits for a1", waits)
	if _, err := rebuilt.Nodes(bounded(t, c.configs["a1"].LeaseTTL*4/3+time.Second)); err == nil || !waits() {
		t.Fatal("the cluster started after the lease expired, although the keep command still runs")
	}
	c.stop("a1")
	await.True(t, "the rebuilt cluster starts", func() bool { return rebuilt.Ready().Ready })
}

func TestIdleAgentFindsNewLeaderAfterShutdown(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 1, nil)
		c.start("n1", "n2", "n3", "a1")
		c.ready()
		ctx, agent, lead := bounded(t, await.Timeout), c.nodes["a1"], c.leader()
		if err := agent.ShutdownCluster(ctx); err != nil {
			t.Fatal(err)
		}
		await.True(t, "all nodes have left", func() bool {
			nodes, err := agent.Nodes(ctx)
			return err == nil && !slices.ContainsFunc(nodes, func(n sup.NodeInfo) bool { return n.Status != "left" })
		})
		time.Sleep(c.configs["a1"].LeaseTTL / 6) // lets a1 open a stream to this leader, which nothing reads
		c.stop(lead)
		if _, err := agent.Nodes(bounded(t, 5*c.configs["a1"].LeaseTTL)); err != nil {
			t.Error(err)
		}
	})
}
