package node

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/consensus/membership"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// RPC methods.
const (
	methodDo   = "do"   // request.Envelope → Outcome, at the leader
	methodRead = "read" // Query → Answer: linearizable at the leader, stale at any server
)

// methodPermit asks the leader to authorize an operation that the calling node performs locally.
const methodPermit = "permit"

// methodCheckpoint saves checkpoints at the leader: []fsm.Checkpoint → one problem each, nil on
// success.
const methodCheckpoint = "checkpoint"

// methodDelivered records the outcome of a delivery at the leader: fsm.Delivered → deliveredReply.
const methodDelivered = "delivered"

// deliveredReply holds the recorded outcome, if any.
type deliveredReply struct {
	Outcome *fsm.Outcome `cbor:"1,keyasint,omitempty"`
}

const (
	// methodProblems asks a node for its own problems: struct{} → []NodeProblem.
	methodProblems = "problems"
	// methodClusterProblems asks the leader for the problems of the whole cluster, likewise.
	methodClusterProblems = "problems.cluster"

	maxProblemsPerKind = 10
	problemTimeout     = time.Second     // of the call to one node
	problemsTimeout    = 4 * time.Second // after which no further node is asked
	// surveyInterval is how often scrapes make the leader call the other nodes, per 20 of them.
	surveyInterval = 15 * time.Second
)

// methodRestart asks a node to restart in place: restartRequest → supervisor.NodeInfo.
const methodRestart = "restart"

// methodEvents is methodRead for the long poll that the subscriptions of a node share: Query → Answer. It does
// not count against MaxWatchers. Release 0.10 lacks it.
const methodEvents = "events"

type restartRequest struct {
	By string `cbor:"1,keyasint,omitempty"`
	// NextLease is a lease_ttl that the next process's election timeout must allow (D1), or 0.
	NextLease time.Duration `cbor:"620,keyasint,omitempty" since:"5"`
}

// methodTransfer asks the leader to hand its leadership over: transferRequest → the leader's name.
const methodTransfer = "transfer"

type transferRequest struct {
	To sup.NodeName `cbor:"1,keyasint,omitempty"`
}

// leaderMethods are the calls to the leader that belong to no service.
type leaderMethods struct {
	do         *service.LeaderMethod[request.Envelope, fsm.Outcome]
	read       *service.LeaderMethod[backend.Query, backend.Answer]
	transfer   *service.LeaderMethod[transferRequest, sup.NodeName]
	membership *service.LeaderMethod[membership.Change, struct{}]
	delivered  *service.LeaderMethod[fsm.Delivered, deliveredReply]
	checkpoint *service.LeaderMethod[[]fsm.Checkpoint, []*sup.Problem]
	permit     *service.LeaderMethod[struct{}, struct{}]
	problems   *service.LeaderMethod[struct{}, []NodeProblem]
}
