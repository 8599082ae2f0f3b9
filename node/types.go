package node

import (
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/actors/locator"
	sup "github.com/supnode/supnode/supervisor"
)

// Status is a node's local view of the cluster (GET /v1/status).
type Status struct {
	Node         sup.NodeName `json:"node"`
	Role         string       `json:"role" output:"none"` // leader | follower | agent
	Leader       sup.NodeName `json:"leader"`
	Term         uint64       `json:"term"`
	CommitIndex  uint64       `json:"commit_index"`
	AppliedIndex uint64       `json:"applied_index"`
	Servers      []Server     `json:"servers"`
	Version      string       `json:"version" output:"none"`
	Arch         string       `json:"arch,omitempty" output:"none" doc:"The node's processor architecture, such as amd64 or arm64." since:"5"`
	// Peers is the health of all servers as seen by this one. It is empty on agents.
	Peers   []sup.ServerInfo `json:"peers"`
	Apart   []string         `json:"apart,omitempty" output:"none" doc:"Supervisors that differ from the node's config file, with the command that fixes the drift."`
	Clocks  string           `json:"clocks,omitempty" output:"none" doc:"On the leader, why there is no agreed time. No schedule fires meanwhile." since:"3"`
	Bundles []string         `json:"bundles,omitempty" output:"none" doc:"On a server, why it lacks bundles that the cluster lists." since:"4"`
	Secrets string           `json:"secrets,omitempty" output:"none" doc:"On a server, the keys in use that its key file lacks." since:"5"`
	Hold    string           `json:"hold,omitempty" output:"none" doc:"On a server, why no child starts after a recovery, and until when." since:"4"`
}

// Server is a Raft voter.
type Server struct {
	Name sup.NodeName `json:"name"`
	Addr string       `json:"addr" output:"none"`
}

// Ready is the result of the readiness checks (GET /readyz).
type Ready struct {
	Ready  bool    `json:"ready"`
	Checks []Check `json:"checks"`
}

// Check is the result of one readiness check.
type Check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}

// Outcome is the result of a command; see [Node.Do].
type Outcome = fsm.Outcome

// Place is the location of a child, as returned for QueryPlace.
type Place struct {
	Status      sup.Status   `json:"status"`
	Reason      string       `json:"reason,omitempty"`      // why the child is pending
	Node        sup.NodeName `json:"node,omitempty"`        // set while running
	Addr        string       `json:"addr,omitempty"`        // RPC address of Node
	Incarnation uint64       `json:"incarnation,omitempty"` // set while running
	// Assigned is the incarnation that is starting or stopping on Node.
	Assigned uint64 `json:"assigned,omitempty" since:"3"`
	// OnDemand means that a message activates the child if it is passive.
	OnDemand bool `json:"on_demand,omitempty" since:"3"`
	// Failure is the cause of the last exit, if it was a failure and the child is not running.
	Failure string `json:"failure,omitempty" output:"mask" since:"4"`
}

// String returns the status, with the reason if the child is pending or has failed.
func (p Place) String() string { return locator.Place(p).String() }

// NodeProblem is a fault of a node, or of a workload if Supervisor is set.
type NodeProblem struct {
	Node       sup.NodeName `json:"node,omitempty" cbor:"1,keyasint"`
	Supervisor sup.Name     `json:"supervisor,omitempty" cbor:"5,keyasint,omitempty" doc:"The top-level supervisor that is affected."`
	Kind       string       `json:"kind" output:"none" cbor:"2,keyasint" doc:"A label of the metric supnode_problems, such as disk_full. Later releases may add kinds."`
	Severity   string       `json:"severity" cbor:"3,keyasint" enum:"warning,critical"`
	Detail     string       `json:"detail" output:"none" cbor:"4,keyasint"`
	Subject    string       `json:"subject,omitempty" output:"none" cbor:"860,keyasint,omitempty" since:"7,optional" doc:"The child, volume, route or task that is affected."`
	Title      string       `json:"title,omitempty" output:"none" cbor:"-" since:"7,optional" doc:"A headline for the problem."`
}

// Judge is an authorizer. It returns a problem unless token has the needed role. The token is empty
// if the client sent none.
type Judge func(token string, needs sup.Role) *sup.Problem

// MaxPage bounds the children or events of one Answer.
const MaxPage = 1000

// MaxPageBytes is the approximate JSON size limit of one Answer. A page may exceed it by one item.
const MaxPageBytes = 512 << 10

// Limits on waiting for events.
const (
	// MaxWait bounds Query.Wait.
	MaxWait = 25 * time.Second
	// MaxWatchers bounds the queries that wait for events on one server. Further ones fail with
	// busy. It does not apply to [Node.Follow] and other subscriptions.
	MaxWatchers = 128
	// staleReadTimeout is how long an agent waits for one server, in addition to Query.Wait.
	staleReadTimeout = 3 * time.Second
	// followAgain is the pause before an agent retries when no current server answers.
	followAgain = 200 * time.Millisecond
)
