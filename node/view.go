package node

import (
	"context"
	"fmt"
	"sync"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// viewHooks connects the view to the network and the disk.
func (n *Node) viewHooks() service.Hooks {
	follower := &view.Follower{Holder: n.view, Peers: n.peers, Leader: n.router.Connection, ReadCluster: n.readClusterAt}
	return service.Hooks{
		Serve: func() {
			service.HandleLongPoll(n.host, view.Method, service.AnyMember, n.serveView)
			service.HandleLongPoll(n.host, view.MethodServices, service.AnyMember, n.serveTable)
		},
		Run: func(ctx context.Context) {
			var tasks sync.WaitGroup
			tasks.Go(func() { n.view.Persist(ctx) })
			follower.Run(ctx)
			tasks.Wait()
		},
		Lead: func(ctx context.Context, s service.Server) { s.(*server).source.Lead(ctx) },
	}
}

func (n *Node) serveView(ctx context.Context, from sup.NodeName, q view.Request) (view.Reply, error) {
	s := n.server()
	if s == nil {
		return view.Reply{}, fmt.Errorf("node %s is not a server", n.cfg.Name)
	}
	return s.source.Serve(ctx, from, q), nil
}

func (n *Node) serveTable(ctx context.Context, _ sup.NodeName, known view.TableVersion) (view.Table, error) {
	return n.view.ServeTable(ctx, known), nil
}

func (n *Node) readClusterAt(ctx context.Context, s peers.Server) (*sup.ClusterInfo, uint64, error) {
	a, err := n.readAt(ctx, s, Query{Kind: QueryCluster, Stale: true})
	return a.Cluster, a.Index, err
}

// Members implements view.Replica.
func (s *server) Members() []fsm.Server { return replica.ServerList(s.replica.Configuration()) }

// configurePort passes changes of the view to the port and the address book. They keep their last
// settings while a section is unknown.
func (n *Node) configurePort(before, now *view.Snapshot) {
	if now.Revoked.Known() && now.Revoked.Differs(&before.Revoked) {
		n.port.SetRevoked(now.RevokedUntil())
	}
	if now.StoresTokens() {
		n.port.SetGuarded()
	}
	if now.Servers.Differs(&before.Servers) {
		var servers []peers.Server
		for _, s := range now.Servers.Content {
			servers = append(servers, peers.Server{Name: s.Name, Addr: s.Addr})
		}
		n.peers.Book.Update(servers)
	}
}

// version returns the format version of the replicated state, or 0 if it is unknown.
func (n *Node) version() int {
	if s := n.server(); s != nil && s.IsLeader() {
		return s.replica.Version()
	}
	return n.view.Load().Version.Content
}

// awaitVersion is like version, but waits for a leader while the version is unknown.
func (n *Node) awaitVersion(ctx context.Context) (int, error) {
	err := n.host.AwaitView(ctx, "the cluster version", func(v *view.Snapshot) bool { return v.Version.Known() })
	return n.version(), err
}
