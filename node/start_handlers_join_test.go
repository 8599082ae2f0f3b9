package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/bootstrap"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// startAlone starts the only server of a cluster, until the test ends.
func startAlone(ctx context.Context, t *testing.T, addr string) *Node {
	t.Helper()
	n, err := Start(ctx, Config{Name: "n1", DataDir: filepath.Join(t.TempDir(), "n1"), Servers: []Server{{Name: "n1", Addr: addr}}, RPC: RPCConfig{Listen: addr}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	await.True(t, "n1 is ready", func() bool { return n.Ready().Ready })
	return n
}

// E2: a node that does not support the cluster's version cannot become a server, because the log
// would crash it.
func TestOlderServerIsNotAdded(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	addrs := machine.Addrs(2)
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout)
	defer cancel()
	n := startAlone(ctx, t, addrs[0])
	old, err := rpc.Open(rpc.Config{Node: "old", Listen: addrs[1], Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	waits := peers.WhoRequest{Node: "old", Empty: true, Servers: []sup.NodeName{"n1"}, Addr: addrs[1]} // with an empty data_dir
	if err := old.Call(ctx, addrs[0], "n1", bootstrap.Method, waits, nil); err != nil {
		t.Fatal(err)
	}
	var p *sup.Problem
	if _, err := n.AddServer(WithLeaderTimeout(ctx, time.Second), "old"); !errors.As(err, &p) || p.Code != sup.CodeNodeUnreachable {
		t.Errorf("a node that just opened its port was mistaken for an old version: %v", err)
	}
	old.Handle(membership.MethodJoin, func(context.Context, sup.NodeName, []byte) (any, error) {
		return membership.JoinReply{ID: "old/disk", Reads: format.Oldest}, nil
	})
	if err := old.Call(ctx, addrs[0], "n1", bootstrap.Method, waits, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := n.AddServer(WithLeaderTimeout(ctx, 5*time.Second), "old"); !errors.As(err, &p) ||
		p.Code != sup.CodeOlderNodes || !strings.Contains(p.Detail, "supports cluster version 12, but this cluster is at") {
		t.Errorf("it is added: %v", err)
	}
}

// B4: the leader does not invite a node to run Raft before the state records it.
func TestReplacementIsInvitedAfterStateListsIt(t *testing.T) {
	t.Parallel()
	addrs := machine.Addrs(2)
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	n := startAlone(ctx, t, addrs[0])
	s := n.server()
	port, err := rpc.Open(rpc.Config{Node: "a1", Listen: addrs[1], Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	summoned := make(chan bool, 100)
	port.Handle(membership.MethodJoin, func(context.Context, sup.NodeName, []byte) (any, error) {
		summoned <- slices.Contains(s.replica.Admitted(), "a1/disk")
		return membership.JoinReply{ID: "a1/disk"}, nil
	})
	n.peers.Book.MarkReachable("a1", addrs[1])
	if err := s.replica.Raft.AddNonvoter("a1/disk", "a1/disk", 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	s.members.AdvanceJoins(ctx) // usually before the leader's own loop does
	select {
	case known := <-summoned:
		if !known {
			t.Error("the server was invited before the state recorded it")
		}
	case <-ctx.Done():
		t.Error("the server was never invited")
	}
}

// Q3: recovery changes a server's cluster ID while an agent is connected. The agent must not treat it
// as a foreign cluster.
func TestAgentSurvivesServerRecovery(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "a1")
	id, err := identity.Open(t.Context(), identity.Options{Dir: dir, Name: "a1"})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(id.SetCluster("former"), id.Close()); err != nil {
		t.Fatal(err)
	}
	addrs := machine.Addrs(2)
	port, err := rpc.Open(rpc.Config{Node: "n1", Listen: addrs[0]})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	asked := make(chan struct{}, 1000)
	port.Handle(peers.MethodWho, func(context.Context, sup.NodeName, []byte) (any, error) {
		asked <- struct{}{}
		return peers.WhoReply{Cluster: "recovered"}, nil
	})
	n, err := Start(t.Context(), Config{Name: "a1", DataDir: dir, Servers: []Server{{Name: "n1", Addr: addrs[0]}}, RPC: RPCConfig{Listen: addrs[1]}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for range 10 {
		select {
		case <-asked:
		case <-n.Done():
			t.Fatalf("the node stopped: %v", n.Err())
		}
	}
}

// A node that left before its data_dir named a cluster could join any other.
func TestNodeIsNotReadyBeforeItKnowsItsCluster(t *testing.T) {
	t.Parallel()
	addrs := machine.Addrs(2)
	port, err := rpc.Open(rpc.Config{Node: "n1", Listen: addrs[0]})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	var cluster atomic.Pointer[string]
	cluster.Store(new(string))
	port.Handle(peers.MethodWho, func(context.Context, sup.NodeName, []byte) (any, error) {
		return peers.WhoReply{Cluster: *cluster.Load()}, nil
	})
	n, err := Start(t.Context(), Config{Name: "a1", DataDir: filepath.Join(t.TempDir(), "a1"), Servers: []Server{{Name: "n1", Addr: addrs[0]}}, RPC: RPCConfig{Listen: addrs[1]}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	unknown := func() bool {
		return slices.ContainsFunc(n.Ready().Checks, func(c Check) bool { return c.Name == "cluster" && !c.OK })
	}
	if !unknown() {
		t.Errorf("it does not say that its cluster is unknown: %+v", n.Ready())
	}
	known := "c1"
	cluster.Store(&known)
	await.True(t, "its cluster is known", func() bool { return !unknown() })
	if got := n.id.Cluster(); got != known {
		t.Errorf("it says that it knows its cluster, and the data_dir has %q", got)
	}
}

// A server that crashed during bootstrap resumes from its own disk, without consulting its peers.
func TestServerResumesMissedBootstrap(t *testing.T) {
	t.Parallel()
	dir, configs := t.TempDir(), map[sup.NodeName]Config{}
	var servers []Server
	for i, addr := range machine.Addrs(3) {
		servers = append(servers, Server{Name: sup.NodeName(fmt.Sprintf("n%d", i+1)), Addr: addr})
	}
	for _, s := range servers {
		configs[s.Name] = Config{Name: s.Name, DataDir: filepath.Join(dir, string(s.Name)), Servers: servers, RPC: RPCConfig{Listen: s.Addr},
			LeaseTTL: machine.Lease}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	start := func(name sup.NodeName) *Node {
		n, err := Start(ctx, configs[name])
		if err != nil {
			t.Error(err)
			return nil
		}
		t.Cleanup(func() { n.Close() })
		return n
	}
	// n3 responds, then stops before bootstrapping.
	id, err := identity.Open(ctx, identity.Options{Dir: configs["n3"].DataDir, Name: "n3"})
	if err != nil {
		t.Fatal(err)
	}
	port, err := rpc.Open(rpc.Config{Node: "n3", Listen: servers[2].Addr, Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	port.Handle(bootstrap.Method, func(context.Context, sup.NodeName, []byte) (any, error) {
		return bootstrap.Reply{Who: peers.WhoReply{New: true}, ID: id.ID()}, nil
	})
	var begin sync.WaitGroup
	begin.Go(func() { start("n1") })
	begin.Go(func() { start("n2") })
	begin.Wait()
	port.Close()
	if err := id.Close(); err != nil || t.Failed() {
		t.Fatal(err)
	}
	// It died right after Raft had saved its first term.
	st, err := store.Open(store.Options{Dir: id.RaftDir(), Fatal: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(st.Stable().SetUint64([]byte("CurrentTerm"), 1), st.Close()); err != nil {
		t.Fatal(err)
	}
	if n := start("n3"); n != nil {
		await.True(t, "n3 is ready", func() bool { return n.Ready().Ready })
	}
}
