//go:build integration

package node_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// These are the steps of "Grow to three servers" in docs/guides/functions.md.
func TestLocalNodeGrowsToThreeServers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dir := t.TempDir()
	local := startLocal(t, dir)
	wantCount(t, local, 1)
	local.Close()

	behaviors := actor.NewRegistry()
	behaviors.Register(localCounter())
	var servers []node.Server
	start := func(name supervisor.NodeName, dir string) *node.Node {
		port, err := net.Listen("tcp", machine.Addrs(1)[0])
		if err != nil {
			t.Fatal(err)
		}
		if servers == nil {
			servers = []node.Server{{Name: name, Addr: port.Addr().String()}}
		}
		n, err := node.Start(ctx, node.Config{
			Name: name, DataDir: dir, Servers: servers, Behaviors: behaviors, RPC: node.RPCConfig{Listen: port.Addr().String(), Listener: port},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		return n
	}
	n1, n2, n3 := start("n1", dir), start("n2", t.TempDir()), start("n3", t.TempDir())
	if err := n1.WaitReady(ctx, 3); err != nil {
		t.Fatal(err)
	}
	for _, name := range []supervisor.NodeName{"n2", "n3"} {
		if _, err := n1.AddServer(ctx, name); err != nil {
			t.Fatal(err)
		}
	}
	wantCount(t, n2, 2)
	if err := n1.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	wantCount(t, n3, 3)
	if _, err := node.StartLocal(ctx, dir); err == nil || !strings.Contains(err.Error(), "other servers") {
		t.Errorf("StartLocal with the directory of a server: %v", err)
	}
	copied := copyDirectory(t, dir)
	_, err := node.StartLocal(ctx, copied)
	expect.Error(t, err, "is a copy", "other servers")
	_, err = startSingle(t, copied)
	expect.Error(t, err, "is a copy", "adopt")

	// The directory has kept nothing of a local node's tolerance for pauses.
	startPausable(t, dir, servers[0].Addr).wantFencedAfterPause()
}
