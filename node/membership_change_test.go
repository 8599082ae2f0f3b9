package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// all waits until every node that runs finds exactly these servers, all of them up.
func (c *cluster) servers(ctx context.Context, want ...sup.NodeName) {
	c.t.Helper()
	for name, n := range c.nodes {
		for {
			a, err := n.Read(ctx, node.Query{Kind: node.QueryServers, Stale: true})
			var up []sup.NodeName
			for _, s := range a.Servers {
				if s.Up && s.Role != "joining" {
					up = append(up, s.Name)
				}
			}
			if slices.Sort(up); err == nil && len(a.Servers) == len(want) && slices.Equal(up, want) {
				break
			}
			select {
			case <-ctx.Done():
				c.t.Fatalf("%s finds %+v (%v), want %v", name, a.Servers, err, want)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
}

// A cluster of one grows, also when the new servers have nobody but its leader to ask about it; its first server leaves while it
// leads, goes on as an agent, and becomes a server again with the log that it has.
func TestGrowFromOneToThreeServers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 2, nil)
	c.start("n1", "a1", "a2")
	c.ready()
	ctx := bounded(t, await.Patience)
	for _, name := range []sup.NodeName{"a1", "a2"} {
		if is, err := c.nodes["a2"].AddServer(ctx, name); err != nil || is.Role != "follower" {
			t.Fatalf("%s: %+v, %v", name, is, err)
		}
	}
	c.servers(ctx, "a1", "a2", "n1")
	if err := c.nodes["n1"].RemoveServer(ctx, "n1"); err != nil {
		t.Fatal(err)
	}
	if a, err := c.nodes["a1"].Read(ctx, node.Query{Kind: node.QueryNode, Node: "n1"}); err != nil || a.Node.Role != "agent" {
		t.Errorf("the cluster has n1 as %+v, %v", a.Node, err)
	}
	c.servers(ctx, "a1", "a2")
	await.True(t, "n1 is an agent", func() bool { return c.nodes["n1"].Status().Role == "agent" })
	for _, name := range []sup.NodeName{"n1", "a1"} { // what they are outlasts a restart
		c.stop(name)
		c.start(name)
	}
	c.ready()
	if _, err := c.nodes["n1"].AddServer(ctx, "n1"); err != nil {
		t.Fatal(err)
	}
	c.servers(ctx, "a1", "a2", "n1")
}

// Servers that move to other addresses are found: by what the moved one announces, though the others' files have its former one.
func TestServersMoveToNewAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Patience)
	for i, addr := range machine.Addrs(3) {
		name := sup.NodeName(fmt.Sprintf("n%d", i+1))
		c.stop(name)
		cfg := c.configs[name]
		cfg.Servers = slices.Clone(cfg.Servers)
		cfg.Servers[i].Addr, cfg.RPC.Listen = addr, addr
		c.configs[name] = cfg
		c.start(name)
		c.ready()
		c.servers(ctx, "n1", "n2", "n3")
	}
	for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
		c.stop(name)
	}
	c.start("n1", "n2", "n3")
	c.ready()
	c.servers(ctx, "n1", "n2", "n3")
}

// A plain agent that runs on while all servers move knows old addresses alone: the new leader tells it the new ones.
func TestAgentLearnsNewServerAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, nil)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	servers := []sup.NodeName{"n1", "n2", "n3"}
	moved := slices.Clone(c.configs["n1"].Servers)
	for i, addr := range machine.Addrs(3) {
		moved[i].Addr = addr
	}
	for i, name := range servers {
		c.stop(name)
		cfg := c.configs[name]
		cfg.Servers, cfg.RPC.Listen = moved, moved[i].Addr
		c.configs[name] = cfg
	}
	c.start(servers...)
	c.ready()
}

// B6: what would leave the cluster without a majority is refused in words that say why.
func TestRemovalThatBreaksQuorumIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Patience)
	gone := c.follower()
	c.stop(gone)
	stays := c.follower()
	err := c.nodes[stays].RemoveServer(ctx, stays)
	if code(err) != sup.CodeNodeInUse || !strings.Contains(err.Error(), "no majority") || !strings.Contains(err.Error(), string(gone)) {
		t.Errorf("while %s is down %s may not go: %v", gone, stays, err)
	}
	if err := c.nodes[stays].RemoveServer(ctx, gone); err != nil {
		t.Errorf("the one that is down may go: %v", err)
	}
	if _, err := c.nodes[stays].ReplaceServer(node.WithLeaderTimeout(ctx, time.Second), stays); code(err) != sup.CodeNodeInUse {
		t.Errorf("a server that has its disk is not replaced: %v", err)
	}
	if _, err := c.nodes[stays].AddServer(node.WithLeaderTimeout(ctx, time.Second), "n9"); code(err) != sup.CodeNodeUnreachable || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a node that nobody has seen: %v", err)
	}
}

// B6: a server that was removed while it was away hears of it from the others, and goes on as an agent.
func TestServerRemovedWhileDownBecomesAgent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Patience)
	gone := c.follower()
	c.stop(gone)
	if err := c.nodes[c.follower()].RemoveServer(ctx, gone); err != nil {
		t.Fatal(err)
	}
	c.start(gone)
	await.True(t, "it is an agent", func() bool { return c.nodes[gone].Status().Role == "agent" })
	c.ready()
}
