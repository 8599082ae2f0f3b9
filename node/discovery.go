package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/membership"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// learnCluster keeps the cluster's UUID as soon as it is known: from then on nodes of other clusters are refused at the
// node port, and this data_dir by other clusters.
func (n *Node) learnCluster(ctx context.Context) {
	for pause := routing.RetryInterval; ; {
		if id := n.clusterID(ctx); id != "" {
			if err := n.id.SetCluster(id); err != nil {
				n.life.Fatal(err)
				return
			}
			n.port.SetCluster(id)
			n.checkConfiguredServers(ctx)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			if n.server() == nil { // others are asked
				pause = min(2*pause, membership.ReconcileInterval)
			}
		}
	}
}

// checkConfiguredServers ends this node when the servers that its config file names are another cluster: it finds its own by the addresses that it
// has kept, and would go on where nobody wants it.
func (n *Node) checkConfiguredServers(ctx context.Context) {
	foreign := ""
	for _, s := range n.cfg.Servers {
		if s.Name == n.cfg.Name {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
		err := n.port.Call(ctx, s.Addr, s.Name, peers.MethodWho, peers.WhoRequest{Node: n.cfg.Name}, nil)
		cancel()
		var refused *rpc.RefusedError
		switch {
		case err == nil:
			return
		case errors.As(err, &refused) && n.recovery.ForeignCluster(refused) != "":
			foreign = refused.Cluster
		}
	}
	if foreign != "" {
		if err := n.id.SetCluster(foreign); err != nil {
			n.life.Fatal(err)
		}
	}
}

// clusterID is the cluster's UUID as the replica, or on a plain agent a server, knows it.
func (n *Node) clusterID(ctx context.Context) (id string) {
	if s := n.server(); s != nil {
		s.replica.FSM.View(func(s *fsm.State) { id = s.Cluster() })
		return id
	}
	own := n.id.Cluster()
	for _, s := range n.peers.Book.All() {
		who, err := n.peers.Who(ctx, s)
		if err == nil && who.Cluster != "" && (own == "" || own == who.Cluster) { // else it was recovered since this connection was made; the next one tells
			return who.Cluster
		}
	}
	return ""
}

// learnServers keeps who the servers are, and where they say they are, until ctx ends.
func (n *Node) learnServers(ctx context.Context) {
	tick := time.NewTicker(membership.HealthInterval)
	defer tick.Stop()
	logged, next := "", time.Time{}
	for {
		var now []peers.Server
		if s := n.server(); s != nil {
			now = s.replica.Advertised()
		} else if time.Now().After(next) {
			if now = n.fetchServers(ctx); now != nil {
				next = time.Now().Add(revokedEvery)
			}
		}
		if err := n.peers.Book.Update(now); err != nil {
			n.life.Fatal(err)
			return
		}
		if servers, differ := n.serversDiffer(); differ && fmt.Sprint(servers) != logged {
			logged = fmt.Sprint(servers)
			n.log.Warn("cluster.servers in the config file is not up to date: this node finds the servers all the same", "file", n.cfg.serverNames(), "now", servers)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// fetchServers asks the servers that an agent knows who they are now.
func (n *Node) fetchServers(ctx context.Context) []peers.Server {
	for _, s := range n.peers.Book.All() {
		if who, err := n.peers.Who(ctx, s); err == nil && who.Leader != "" && len(who.Servers) > 0 {
			return who.Servers
		}
	}
	return nil
}

// servers are the cluster's servers as this node knows them: voters of Raft's configuration, or what a server said, or the file.
func (n *Node) servers() (all []Server) {
	var names []sup.NodeName
	if s := n.server(); s != nil {
		names = s.replica.Voters()
	}
	if len(names) == 0 { // an agent, or a server that has heard nothing yet
		names = n.peers.Book.Names()
	}
	for _, name := range names {
		all = append(all, Server{Name: name, Addr: n.peers.Book.Addr(name)})
	}
	return all
}

// isServer reports whether a node is one of the servers, as this one knows them.
func (n *Node) isServer(name sup.NodeName) bool {
	return slices.ContainsFunc(n.servers(), func(s Server) bool { return s.Name == name })
}

// serversDiffer are the cluster's servers, and whether the config file lists others. The file says where to look for the cluster, and
// changes nothing.
func (n *Node) serversDiffer() (now []sup.NodeName, differ bool) {
	for _, s := range n.servers() {
		now = append(now, s.Name)
	}
	return now, !slices.Equal(now, n.cfg.serverNames())
}
