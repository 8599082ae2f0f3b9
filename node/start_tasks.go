package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/agreedtime"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// learnCluster persists the cluster ID once it is known. From then on, the node rejects peers from
// other clusters and they reject it.
func (n *Node) learnCluster(ctx context.Context) {
	for pause := routing.RetryInterval; ; {
		if id := n.clusterID(ctx); id != "" {
			if err := n.id.SetCluster(id); err != nil {
				n.life.Fatal(err)
				return
			}
			n.port.SetCluster(id)
			n.view.SetCluster(id)
			n.checkConfiguredServers(ctx)
			return
		}
		if !poll.Sleep(ctx, pause) {
			return
		}
		if n.server() == nil { // back off, because agents poll over the network
			pause = min(2*pause, membership.ReconcileInterval)
		}
	}
}

// checkConfiguredServers shuts the node down if its configured servers belong to another cluster.
// Otherwise it would silently stay in its old cluster through saved addresses.
func (n *Node) checkConfiguredServers(ctx context.Context) {
	foreign := ""
	for _, s := range n.cfg.Servers {
		if s.Name == n.cfg.Name {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, n.peers.CallTimeout())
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

// checkNotCopied fails if this server's Raft ID is in use at one of the server's addresses. It runs
// before Raft starts, because the other servers would vote for a copy as they do for the original (P5).
// It runs at every start, because the original may have been unreachable at an earlier one.
func (n *Node) checkNotCopied(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, n.peers.CallTimeout())
	defer cancel()
	addrs := n.peers.Book.Addrs(n.cfg.Name)
	inUse := peers.FanOut(addrs, func(addr string) bool {
		var who peers.WhoReply
		err := n.port.CallNamesake(ctx, addr, peers.MethodWho, peers.WhoRequest{Node: n.cfg.Name}, &who)
		return err == nil && who.Raft == n.peers.ID() && who.Log > 0 // this process reports no log yet
	})
	if i := slices.Index(inUse, true); i >= 0 {
		return n.id.MarkCopy(fmt.Sprintf("node %s is already running at %s", n.cfg.Name, addrs[i]))
	}
	return nil
}

// recordPeers keeps the node's record of its peers, and the CAs that the proxies trust, up to date until
// ctx is done.
func (n *Node) recordPeers(ctx context.Context) {
	logged := ""
	for range poll.Every(ctx, membership.HealthInterval) {
		if v := n.view.Load(); n.server() == nil {
			n.recovery.LearnAncestors(peers.WhoReply{Cluster: v.Cluster, Ancestors: v.Ancestors.Content})
		}
		if err := errors.Join(n.forgetOldServers(), n.id.SetRequiresTokens(n.router.LeaderGuarded())); err != nil {
			n.life.Fatal(err)
			return
		}
		n.proxy.SetTrusted(n.port.Trust().Keys)
		_ = n.id.SetKnownHosts(n.port.KnownHosts()) // only a hint; the next round tries again
		n.locateFormerServers(ctx)
		if servers, differ := n.serversDiffer(); differ && fmt.Sprint(servers) != logged {
			logged = fmt.Sprint(servers)
			n.log.Warn("configured servers are not up to date; using the cluster's current servers",
				"file", n.cfg.serverNames(), "now", servers)
		}
	}
}

// locateFormerServers updates the address book for servers that have become agents and then moved. The book
// keeps their names, but the list of servers no longer corrects their addresses.
func (n *Node) locateFormerServers(ctx context.Context) {
	book := n.peers.Book
	current := book.Names()
	for _, s := range book.All() {
		if s.Name == n.cfg.Name || slices.Contains(current, s.Name) {
			continue
		}
		if addr := n.knownAddr(s.Name); addr != "" && !slices.Contains(book.Addrs(s.Name), addr) {
			book.AddHint(s.Name, addr)
			_, _ = n.peers.Who(ctx, s) // the address that answers becomes the first choice
		}
	}
}

// forgetOldServers deletes the addresses that a data directory before format 7 has, once the saved view
// has replaced them.
func (n *Node) forgetOldServers() error {
	if !n.view.Saved().Servers.Known() {
		return nil
	}
	return n.id.ForgetServers()
}

// serversDiffer returns the current servers and whether they differ from the configured ones.
func (n *Node) serversDiffer() (now []sup.NodeName, differ bool) {
	for _, s := range n.servers() {
		now = append(now, s.Name)
	}
	return now, !slices.Equal(now, n.cfg.serverNames())
}

// startManifests creates the supervisors of the config file in their order, each once in the cluster's
// lifetime. One that fails is retried while the later ones start.
func (n *Node) startManifests(ctx context.Context) {
	var starts sync.WaitGroup
	defer starts.Wait()
	for i, m := range n.cfg.Manifests {
		attempt, attempted := context.WithCancel(ctx)
		starts.Go(func() { n.startManifest(ctx, m, attempted) })
		for poll.Sleep(attempt, time.Second) {
			if n.Leader() == "" { // which is a problem of its own
				continue
			}
			for _, later := range n.cfg.Manifests[i+1:] {
				health.Report(attempt, startTask(later), fmt.Errorf("it waits for %s, which is still starting", m.Name))
			}
		}
	}
}

func startTask(m sup.Spec) string { return fmt.Sprintf("start %s from its config file", m.Name) }

// startManifest retries until the supervisor exists, and calls attempted whenever a leader has answered. It
// logs the drift of an existing supervisor but does not change it.
func (n *Node) startManifest(ctx context.Context, m sup.Spec, attempted func()) {
	defer attempted()
	n.logWarnings(m, nil) // the nodes with its spread tag may not have joined yet
	cmd := fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: m.WithDefaults(), Home: n.cfg.Name, Once: true}}
	for wait := time.Second; ; wait = min(2*wait, time.Minute) {
		_, err := n.do(ctx, cmd, "")
		p, refused := errors.AsType[*sup.Problem](err)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil || refused && p.Code == sup.CodeDuplicateSupervisor:
			health.Report(ctx, startTask(m), nil)
			n.logDrift(ctx, m.WithDefaults())
			return
		case !refused || p.Code != sup.CodeNoLeader && p.Code != sup.CodeOutcomeUnknown:
			health.Report(ctx, startTask(m), withoutOutput(err))
			attempted()
		}
		n.log.Warn("cannot start supervisor from the config file; will retry", "supervisor", m.Name, "error", err, "backoff", wait)
		if !poll.Sleep(ctx, wait) {
			return
		}
	}
}

// withoutOutput reduces the failure of a start to its code, unless it cannot quote a program or a manifest.
func withoutOutput(err error) error {
	p, refused := errors.AsType[*sup.Problem](err)
	if !refused || slices.Contains([]sup.Code{sup.CodeNoAvailableNode, sup.CodeSecretNotFound, sup.CodeBehaviorNotFound}, p.Code) {
		return err
	}
	return errors.New(string(p.Code))
}

// followClockSteps resets the timers of alarms after each step, until ctx is done.
func (n *Node) followClockSteps(ctx context.Context) {
	for _, stepped := agreedtime.Offset(n.clock); stepped != nil; {
		select {
		case <-ctx.Done():
			return
		case <-stepped:
		}
		_, stepped = agreedtime.Offset(n.clock)
		n.actors.ClockStepped()
	}
}
