//go:build integration

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/testenv/selfconn"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// all waits until every node that runs finds exactly these servers, all of them up.
func (c *cluster) servers(ctx context.Context, want ...sup.NodeName) {
	c.t.Helper()
	for name, n := range c.nodes {
		for {
			a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryServers, Stale: true})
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

// A one-server cluster grows even if the new servers know only its leader. The first server is
// removed while leading, continues as an agent, and rejoins as a server with its existing log.
func TestGrowFromOneToThreeServers(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, 2, nil)
		c.start("n1", "a1", "a2")
		c.ready()
		ctx := bounded(t, await.Timeout)
		for _, name := range []sup.NodeName{"a1", "a2"} {
			if is, err := c.nodes["a2"].AddServer(ctx, name); err != nil || is.Role != "follower" {
				t.Fatalf("%s: %+v, %v", name, is, err)
			}
		}
		c.servers(ctx, "a1", "a2", "n1")
		if err := c.nodes["n1"].RemoveServer(ctx, "n1"); err != nil {
			t.Fatal(err)
		}
		if a, err := backend.Of(c.nodes["a1"]).Read(ctx, backend.Query{Kind: backend.QueryNode, Node: "n1"}); err != nil || a.Node.Role != "agent" {
			t.Errorf("the cluster has n1 as %+v, %v", a.Node, err)
		}
		c.servers(ctx, "a1", "a2")
		await.True(t, "n1 is an agent", func() bool { return c.nodes["n1"].Status().Role == "agent" })
		for _, name := range []sup.NodeName{"n1", "a1"} { // roles survive a restart
			c.stop(name)
			c.start(name)
		}
		c.ready()
		if _, err := c.nodes["n1"].AddServer(ctx, "n1"); err != nil {
			t.Fatal(err)
		}
		c.servers(ctx, "a1", "a2", "n1")
	})
}

// A server that changes address is found through its announcement, although the other config files
// list its old address.
func TestServersMoveToNewAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx := bounded(t, await.Timeout)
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

// An agent that keeps running while all servers move knows only their old addresses. The new leader
// sends it the new ones.
func TestAgentLearnsNewServerAddresses(t *testing.T) {
	machine.SkipUnlessLong(t)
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

// B6: a change that would lose the quorum is rejected with the reason.
func TestRemovalThatBreaksQuorumIsRejected(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 0, nil)
		c.start("n1", "n2", "n3")
		c.ready()
		ctx := bounded(t, await.Timeout)
		gone := c.follower()
		c.stop(gone)
		stays := c.follower()
		err := c.nodes[stays].RemoveServer(ctx, stays)
		if code(err) != sup.CodeNodeInUse || !strings.Contains(err.Error(), "no majority") || !strings.Contains(err.Error(), string(gone)) {
			t.Errorf("while %s is down, removing %s must fail: %v", gone, stays, err)
		}
		if err := c.nodes[stays].RemoveServer(ctx, gone); err != nil {
			t.Errorf("removing the server that is down: %v", err)
		}
		if _, err := c.nodes[stays].ReplaceServer(node.WithLeaderTimeout(ctx, time.Second), stays); code(err) != sup.CodeNodeInUse {
			t.Errorf("a server that has its disk is not replaced: %v", err)
		}
		if _, err := c.nodes[stays].AddServer(node.WithLeaderTimeout(ctx, time.Second), "n9"); code(err) != sup.CodeNodeUnreachable || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("unknown node: %v", err)
		}
	})
}

// B6: a server that was removed while it was down learns this from its peers and continues as an agent.
func TestServerRemovedWhileDownBecomesAgent(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 0, nil)
		c.start("n1", "n2", "n3")
		c.ready()
		ctx := bounded(t, await.Timeout)
		gone := c.follower()
		c.stop(gone)
		if err := c.nodes[c.follower()].RemoveServer(ctx, gone); err != nil {
			t.Fatal(err)
		}
		c.start(gone)
		await.True(t, "it is an agent", func() bool { return c.nodes[gone].Status().Role == "agent" })
		c.ready()
	})
}

// A promoted server is not in its own cluster.servers, so it cannot wait for `servers replace`.
func TestWipedPromotedServerAdvisesStepsThatWork(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 1, nil)
		c.start(c.Names()...)
		ctx, n := bounded(t, time.Minute), c.Node("n1")
		add := func() {
			if info, err := n.AddServer(ctx, "a1"); err != nil || info.Role != "follower" {
				t.Fatalf("add a1: %+v, %v", info, err)
			}
		}
		add()
		c.stop("a1")
		expect.NoError(t, os.RemoveAll(c.configs["a1"].DataDir))
		cfg := c.configs["a1"]
		cfg.Clock, cfg.RPC.Listener = clock.NewTimed(), selfconn.Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4})
		cfg.RPC.Dial = c.configs["n1"].RPC.Dial // that of a stopped node fails
		wiped, err := node.Start(ctx, cfg)
		expect.NoError(t, err)
		<-wiped.Done()
		steps := regexp.MustCompile("servers rm a1.*nodes rm a1.*start the node.*servers add a1")
		if err := wiped.Err(); !steps.MatchString(fmt.Sprint(err)) {
			t.Fatalf("the wiped server exits with: %v", err)
		}
		expect.NoError(t, n.RemoveServer(ctx, "a1"))
		c.Wait("a1 is removed", func() bool {
			_, err := backend.Of(n).Do(ctx, fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "a1"}}, "")
			return err == nil
		})
		c.start("a1")
		add()
	})
}
