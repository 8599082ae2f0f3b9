package node

import (
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// QueryKind selects what a Query reads.
type QueryKind string

// The kinds of queries.
const (
	QuerySupervisors QueryKind = "supervisors"
	QuerySupervisor  QueryKind = "supervisor"
	QueryChildren    QueryKind = "children"
	QueryChild       QueryKind = "child"
	QueryCount       QueryKind = "count"
	QueryCheckpoint  QueryKind = "checkpoint"
	QueryPlace       QueryKind = "place"
	QueryNodes       QueryKind = "nodes"
	QueryNode        QueryKind = "node"
	QueryEvents      QueryKind = "events"
	QueryChanges     QueryKind = "changes"
	QueryRebalance   QueryKind = "rebalance" // what a rebalance would move
	QueryCluster     QueryKind = "cluster"
	QueryServers     QueryKind = "servers" // health as seen by the answering server
	QueryNames       QueryKind = "names"
)

// Query is a read of the replicated state.
type Query struct {
	Kind       QueryKind    `cbor:"1,keyasint"`
	Stale      bool         `cbor:"2,keyasint,omitempty"` // read a local replica instead of the leader's
	Supervisor sup.Name     `cbor:"3,keyasint,omitempty"` // for QueryChildren, empty selects all supervisors
	Child      sup.ChildID  `cbor:"4,keyasint,omitempty"`
	Node       sup.NodeName `cbor:"5,keyasint,omitempty"` // for QueryNode; filters QueryChildren
	Status     sup.Status   `cbor:"6,keyasint,omitempty"` // filters QueryChildren
	Limit      int          `cbor:"7,keyasint,omitempty"` // maximum children, events, moves or names; default MaxPage
	After      string       `cbor:"8,keyasint,omitempty"` // Answer.Next of the previous page
	Since      uint64       `cbor:"9,keyasint,omitempty"` // for QueryEvents; 0 starts at the oldest retained event
	// Wait is how long a stale QueryEvents waits for an event after Since, at most MaxWait.
	Wait time.Duration `cbor:"10,keyasint,omitempty"`
	// Manifest is the manifest whose changes QueryChanges previews.
	Manifest *sup.Spec `cbor:"11,keyasint,omitempty"`
	// Set makes QueryCluster validate and preview a change of settings.
	Set  *fsm.Set `json:"cluster set" cbor:"12,keyasint,omitempty" since:"2"`
	Name string   `json:"name" cbor:"13,keyasint,omitempty" since:"2"` // global name, for QueryNames or QueryChild
	// Revision selects the manifest of a QueryManifest; 0 means the current specs.
	Revision  *uint64  `json:"manifest history" cbor:"80,keyasint,omitempty" since:"3"`
	Schedules *sup.Key `json:"schedules" cbor:"170,keyasint,omitempty" since:"3"`      // see SchedulesQuery
	Secret    *string  `json:"secrets" cbor:"210,keyasint,omitempty" since:"4"`        // see SecretsQuery
	Alarms    *sup.Key `json:"listing alarms" cbor:"250,keyasint,omitempty" since:"5"` // see AlarmsQuery
	// ReplicaOf limits a QueryChildren to one replica set of Supervisor.
	ReplicaOf sup.ChildID `cbor:"71,keyasint,omitempty" since:"3,optional"`
	// HasPort limits a QueryChildren to commands with a port. An older server ignores it.
	HasPort bool `cbor:"230,keyasint,omitempty" since:"4,optional"`
	// PullImages makes a QueryChanges resolve tags, as an apply does. Otherwise they keep their digests.
	PullImages bool `cbor:"300,keyasint,omitempty" since:"4,optional"`
	// KeepImages limits PullImages to the tags that the supervisor does not have yet.
	KeepImages bool `json:"keep_images" cbor:"301,keyasint,omitempty" since:"5"`
	// NewVolumes is the field of the apply that a QueryChanges previews.
	NewVolumes bool `json:"new_volumes" cbor:"302,keyasint,omitempty" since:"5,optional"`
	// Pull and AllowDataLoss are fields of that apply too.
	Pull          bool `json:"pull" cbor:"600,keyasint,omitempty" since:"6,optional"`
	AllowDataLoss bool `json:"allow_data_loss" cbor:"601,keyasint,omitempty" since:"6,optional"`
}

// Answer is the result of a Query. Only the fields for its kind are set.
type Answer struct {
	Index       uint64           `json:"-" cbor:"index"`                 // applied index of the state that was read
	By          sup.NodeName     `json:"-" cbor:"by"`                    // the node that answered
	Leader      sup.NodeName     `json:"-" cbor:"led_by"`                // the leader as that node knew it
	Supervisors []sup.Info       `json:"supervisors,omitempty"`          // for QuerySupervisors
	Supervisor  *sup.Info        `json:"supervisor,omitempty"`           // for QuerySupervisor
	Children    []sup.ChildInfo  `json:"children,omitempty"`             // for QueryChildren, in start order
	Next        string           `json:"next,omitempty"`                 // cursor of the next page; empty on the last
	Child       *sup.ChildInfo   `json:"child,omitempty"`                // for QueryChild
	LastNode    sup.NodeName     `json:"-" cbor:"last_node"`             // for QueryChild: the node it last ran on, if any
	Count       *sup.Counts      `json:"count,omitempty"`                // for QueryCount
	Place       *Place           `json:"place,omitempty"`                // for QueryPlace
	Nodes       []sup.NodeInfo   `json:"nodes,omitempty"`                // for QueryNodes
	Node        *sup.NodeInfo    `json:"node,omitempty"`                 // for QueryNode
	Moves       []sup.Move       `json:"moves,omitempty"`                // for QueryRebalance
	Changes     []sup.Change     `json:"changes,omitempty"`              // for QueryChanges
	Apart       []string         `json:"apart,omitempty"`                // for QueryChanges: remaining drift and warnings
	Fails       *sup.Problem     `json:"fails,omitempty" since:"2"`      // for QueryChanges: why an ApplyManifest would be refused
	Cluster     *sup.ClusterInfo `json:"cluster,omitempty" since:"2"`    // for QueryCluster
	Servers     []sup.ServerInfo `json:"servers,omitempty" since:"2"`    // for QueryServers
	Names       []sup.NameInfo   `json:"names,omitempty" since:"2"`      // for QueryNames
	Events      []sup.Event      `json:"events,omitempty"`               // for QueryEvents
	LastEvent   uint64           `json:"last_event,omitempty"`           // for QueryEvents: ID of the newest event
	Checkpoint  *fsm.Kept        `json:"checkpoint,omitempty" since:"2"` // for QueryCheckpoint; nil if there is none

	Schedules []sup.ScheduleInfo `json:"schedules,omitempty" since:"3"` // for QuerySchedules
	Revisions []sup.Revision     `json:"revisions,omitempty" since:"3"` // for QueryHistory
	Secrets   []sup.SecretInfo   `json:"secrets,omitempty" since:"4"`   // for QuerySecrets
	Alarms    []sup.AlarmInfo    `json:"alarms,omitempty" since:"5"`    // for AlarmsQuery
	Manifest  *sup.Spec          `json:"manifest,omitempty" since:"3"`  // for QueryManifest, with replicas expanded
	ETag      string             `json:"etag,omitempty" since:"3"`      // for QueryManifest and QueryChanges

	ApartKinds []string            `json:"apart_kinds,omitempty" since:"5"` // the kind of each entry of Apart
	Images     []sup.ResolvedImage `json:"images,omitempty" since:"5"`      // for QueryChanges
}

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
