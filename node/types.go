package node

import (
	"time"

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

// Limits on waiting for events.
const (
	// staleReadTimeout is how long an agent waits for one server, in addition to Query.Wait.
	staleReadTimeout = 3 * time.Second
	// followAgain is the pause before an agent retries when no current server answers.
	followAgain = 200 * time.Millisecond
)
