package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	"github.com/supnode/supnode/node/internal/consensus/bootstrap"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// RPC methods.
const (
	methodDo   = "do"   // request.Envelope → Outcome, at the leader
	methodRead = "read" // Query → Answer: linearizable at the leader, stale at any server
)

// registerHandlers registers the RPC methods. Agents register them too, because they may become
// servers.
func (n *Node) registerHandlers() {
	doRPC.serve(n, n.authorizeDo)
	transferRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ transferRequest) error {
		return n.authorize(ctx, from, sup.RoleAdmin)
	})
	membershipRPC.serve(n, func(ctx context.Context, from sup.NodeName, _ membership.Change) error {
		return n.authorize(ctx, from, sup.RoleAdmin)
	})
	deliveredRPC.serve(n, func(context.Context, sup.NodeName, fsm.Delivered) error { return nil })
	permitRPC.serve(n, n.authorizePermit)
	checkpointRPC.serve(n, n.authorizeCheckpoints)
	peers.Handle(n.port, methodRead, n.serveRead)
	n.serveProblems()
	serveElection(n, election.MethodLead, (*election.Manager).HandleLead)
	serveElection(n, election.MethodWrite, (*election.Manager).HandleWrite)
	serveElection(n, election.MethodGone, (*election.Manager).HandleGone)
	peers.Handle(n.port, preflight.Method, func(ctx context.Context, from sup.NodeName, q preflight.Request) (any, error) {
		if err := n.authorize(ctx, from, sup.RoleOperator); err != nil {
			return nil, err
		}
		return n.preflight.CheckLocal(ctx, q)
	})
	n.port.SetLeader(n.router.Redirect)
	n.port.OnSync(n.serveSync)
}

// authorizeDo validates and authorizes a forwarded command.
func (n *Node) authorizeDo(ctx context.Context, from sup.NodeName, req request.Envelope) error {
	if req.Command.Request == nil {
		return errors.New("forwarded request has no idempotency key")
	}
	if !request.IsClientCommand(req.Command) && !request.IsClaim(req.Command) {
		return request.ErrNotClientCommand
	}
	if err := n.authorize(ctx, from, request.RequiredRole(req.Command)); err != nil {
		return err
	}
	if p := req.Command.Passivate; p != nil { // as with checkpoints, a node speaks only for its own children
		return n.authorizeCheckpoints(ctx, from, []fsm.Checkpoint{{Key: p.Key, Inc: p.Inc}})
	}
	_, err := request.Prepare(req.Command)
	return err
}

// serveRead answers another node's query, redacted unless the caller is an operator.
func (n *Node) serveRead(ctx context.Context, from sup.NodeName, q Query) (any, error) {
	role := sup.RoleViewer
	if q.Kind == QueryHistory || q.Kind == QueryManifest || q.Kind == queryAlarms {
		role = sup.RoleOperator
	}
	if err := n.authorize(ctx, from, role); err != nil {
		return nil, err
	}
	q.PullImages = q.PullImages && n.authorize(ctx, from, sup.RoleOperator) == nil
	var a Answer
	var err error
	if s := n.server(); s != nil && q.Stale {
		a, err = s.readReplica(ctx, q)
	} else {
		a, err = readRPC.callLocal(ctx, n, q)
	}
	if n.authorize(ctx, from, sup.RoleOperator) != nil {
		a.Discreet()
	}
	return a, err
}

// whoIs serves peers.MethodWho. It also works before Raft has started.
func (n *Node) whoIs(ctx context.Context, req peers.WhoRequest) peers.WhoReply {
	r := peers.WhoReply{Reads: format.Version, Cluster: n.id.Cluster(), Program: n.cfg.Version, Raft: n.peers.ID()}
	r.Wall, r.Ancestors = time.Now().UnixNano(), n.recovery.Ancestors()
	r.SecretKeys = n.keys.IDs()
	s := n.server()
	if s == nil {
		r.New = n.bootstrap.StartedEmpty()
		return r
	}
	r.New, r.Leader = s.replica.IsNew(), n.router.LeaderName()
	for _, peer := range n.servers() {
		r.Servers = append(r.Servers, peers.Server{Name: peer.Name, Addr: n.peers.Book.Advertised(peer.Name)})
	}
	r.Log, r.Applied, r.Timeout = s.replica.Raft.LastIndex(), s.replica.FSM.Index(), s.replica.Timeout
	r.Digests = s.replica.Digests()
	r.Writing, _ = s.replica.Store.Writing()
	if !r.New {
		r.LeaseTTL = time.Duration(n.peers.Lease().TTL)
	}
	r.Sure = (req.Empty || req.Sure) && s.election.Barrier(ctx)
	r.Serves = slices.ContainsFunc(s.replica.Configuration(), func(is raft.Server) bool { return is.ID == req.Server })
	s.replica.FSM.View(func(s *fsm.State) {
		if s.Cluster() != "" { // empty until the first entry is applied
			r.Cluster = s.Cluster()
		}
		if m := s.Node(req.Node); m != nil {
			r.Known, r.ID = true, m.ID
		}
	})
	return r
}

// registerBootstrapHandlers registers the methods that must work before Raft starts.
func (n *Node) registerBootstrapHandlers() {
	peers.Handle(n.port, peers.MethodWho, func(ctx context.Context, _ sup.NodeName, req peers.WhoRequest) (any, error) {
		if p := n.bootstrap.CheckServers(req); p != nil {
			return nil, p
		}
		return n.whoIs(ctx, req), nil
	})
	peers.Handle(n.port, bootstrap.Method, func(ctx context.Context, from sup.NodeName, req peers.WhoRequest) (any, error) {
		who := n.whoIs(ctx, req)
		if p := n.bootstrap.CheckServers(req); p != nil && who.New && !n.bootstrap.Done() { // the lists need to match only before bootstrap
			return bootstrap.Reply{Not: p.Detail}, nil
		}
		r := n.bootstrap.Reply(n.id.ID(), peers.Server{Name: from, Addr: n.peers.Book.Addr(from)}, who)
		if s := n.server(); s != nil {
			if req.Empty && req.Addr != "" {
				s.members.NoteEmpty(from, req.Addr)
			}
			r.IDs = s.replica.Admitted()
		}
		return r, nil
	})
	peers.Handle(n.port, membership.MethodJoin, n.handleJoin)
	peers.Handle(n.port, membership.MethodAnnounce, n.handleAnnounce)
}

// serveSync serves one agent's stream while this node leads.
func (n *Node) serveSync(c *rpc.SyncConn) {
	if s := n.server(); s != nil {
		if lead := s.election.Leadership(); lead != nil {
			lead.Driver.ServeSync(leaderConn{c})
		}
	}
	c.Close()
}

// leaderConn is the leader's end of a sync stream.
type leaderConn struct{ *rpc.SyncConn }

func (c leaderConn) Send(f lease.ToAgent) error { return c.SendToAgent(f) }

func (c leaderConn) Recv() (lease.FromAgent, error) { return c.RecvFromAgent() }
