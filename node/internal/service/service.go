package service

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/consensus/voters"
	"github.com/supnode/supnode/node/internal/lifetime"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/node/internal/throttle"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Hooks are the parts that a service adds to a node. Each is optional. The node calls the hooks of
// different services in the order of its list.
type Hooks struct {
	// Serve registers the service's methods. Their calls wait until the node can run commands.
	Serve func()
	// Run runs on every node, with or without a leader, until ctx is done.
	Run func(ctx context.Context)
	// Lead runs while the node leads. ctx is done when the leadership ends.
	Lead func(ctx context.Context, s Server)
	// Answer lets the leader complete a request without proposing it. It returns nil, nil for a
	// request that does not concern the service.
	Answer func(context.Context, Server, Request) (*fsm.Outcome, error)
	// Prepare completes or refuses a request on the leader, before the admission checks. It may replace
	// the fields of the request's command, but must not modify what they point to.
	Prepare func(context.Context, Server, *Request) *sup.Problem
	// Around sees a client's request on the leader before it runs. The function that it returns, if any, runs after a
	// success, and may delay the reply and add to it.
	Around func(Server, *fsm.Command) (after func(context.Context, *fsm.Outcome))
	// Blocks explains why a change of the servers must wait, or returns "".
	Blocks func(context.Context, Server, voters.Move) string
	// Problems lists the faults that the service can find.
	Problems []ProblemKind
	// Metrics is added to the node's registry.
	Metrics prometheus.Collector
	// Close runs after the node's children and every Run have ended. It also runs if the node fails to
	// start.
	Close func()
}

// Request is a client's command on the leader.
type Request struct {
	request.Envelope
	// Retry means that the state has a record of the idempotency key. Apply then answers with the
	// recorded outcome, so a hook should not refuse the request for the effects of its first attempt.
	Retry bool
}

// Host is the node on which a service runs.
type Host struct {
	Node
	View   *view.Holder
	Peers  *peers.Client
	Router *routing.Router
	Life   *lifetime.Lifetime
	Busy   throttle.Busy // slows background work down
	Log    hclog.Logger

	mu      sync.Mutex // guards the fields below
	methods []Method
	held    chan struct{} // see HoldCalls
}

// Node is what a service may ask of any node.
type Node interface {
	// Server returns nil on an agent.
	Server() Server
	// Version returns the cluster version, or 0 if it is unknown.
	Version() int
	IsServer(sup.NodeName) bool
	NodeAddr(context.Context, sup.NodeName) (string, error)
	// Do sends a client command to the leader and waits for its outcome. If key is empty, it generates
	// an idempotency key.
	Do(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error)
	// IssueTicket returns a ticket with which owner can open one stream to serve (rpc.Port.DialTunnel).
	IssueTicket(owner sup.NodeName, serve func(net.Conn)) (string, error)
	// Problems returns the problems of the workloads and of every live node. Without a leader, it
	// returns only what this node can tell.
	Problems(context.Context) ([]Problem, error)

	// Authorize and AuthorizeStrictly implement Role and StrictRole.
	Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error
	AuthorizeStrictly(ctx context.Context, from sup.NodeName, needs sup.Role) error
	// Reauthorize checks a client of this node against the stored tokens, if there are any. Those of a
	// server that has just started may have been out of date when it admitted the request.
	Reauthorize(*rpc.Client) error
}

// Server is what a service may ask of a server. The methods that take a context fail unless the server
// leads; they are never forwarded, so a former leader cannot overwrite the work of its successor.
type Server interface {
	// View reads the local replica, which is current only on the leader; other nodes act on Host.View.
	// read must not block.
	View(read func(*fsm.State))
	// ViewServices is like View, and adds the state's services without visiting every app. read must not modify them.
	ViewServices(read func(*fsm.State, fsm.Services))
	IsLeader() bool
	VoterIDs() []raft.ServerID
	OtherVoters() []peers.Server
	// AgreedTime returns the wall time on which a majority of the servers agree, or false. Only the leader has one.
	AgreedTime() (time.Time, bool)
	// CheckVersion fails if a command needs a newer cluster version. Propose and Execute check this too.
	CheckVersion(fsm.Command) error

	// CatchUp waits until the replica has every acknowledged write.
	CatchUp(context.Context) error
	// Barrier is like CatchUp, but commits an entry, so that earlier proposals are settled too.
	Barrier(context.Context) error
	// Propose commits a command as it is, and reports whether its preconditions held.
	Propose(context.Context, Proposal) (bool, error)
	// Execute runs a client command through all hooks and checks, and waits for its outcome.
	Execute(context.Context, request.Envelope) (fsm.Outcome, error)
	// Transfer hands the leadership to another server.
	Transfer(ctx context.Context, to sup.NodeName) error
}

// Proposal is a command of the leader itself.
type Proposal struct {
	Command fsm.Command
	// LockServers keeps the set of servers from changing until the command has committed or the
	// leadership has ended, even if the context ends first.
	LockServers bool
	// Check, if set, may refuse the command. It runs under the lock and the leadership of the commit.
	Check func() error
}
