package backend

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/redact"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/manifest/warning"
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

// Queries about the manifests of a top-level supervisor. They require Query.Revision to be set, and
// the operator role, because old manifests may contain secrets.
const (
	QueryHistory  QueryKind = "history"
	QueryManifest QueryKind = "manifest"
)

// QuerySchedules reads scheduled children. Build it with SchedulesQuery.
const QuerySchedules QueryKind = "schedules"

// QuerySecrets reads the names and users of secrets, but never their values; see SecretsQuery.
const QuerySecrets QueryKind = "secrets"

// QueryAlarms reads the alarms of actors. AlarmsQuery builds it.
const QueryAlarms QueryKind = "alarms"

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
	// HasPort limits a QueryChildren to commands with a port.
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
	// Request makes a QuerySupervisor say what the request with this idempotency key waits for. An empty
	// key stands for the operation in progress.
	Request *string `json:"explaining a wait" cbor:"910,keyasint,omitempty" since:"9"`
	// Stored says that the Manifest of a QueryChanges is a revision, to which no new default or refusal applies.
	Stored bool `cbor:"1520,keyasint,omitempty" since:"12,optional"`
	// Brief lets a QuerySupervisor omit what it could only learn by visiting every child.
	Brief bool `cbor:"1540,keyasint,omitempty" since:"12,optional"`
	// StateAt makes the HasState of a QuerySupervisor describe that path instead.
	StateAt sup.Name `cbor:"1541,keyasint,omitempty" since:"12,optional"`
	// Scale takes the place of Manifest in a QueryChanges that previews a scale.
	Scale *fsm.Scale `json:"previewing a scale" cbor:"1570,keyasint,omitempty" since:"12"`
	// App lets a QueryEvents omit the events of other top-level supervisors.
	App sup.Name `cbor:"1761,keyasint,omitempty" since:"13,optional"`

	// Grant is set by the server that answers, if the client is limited to apps.
	Grant *auth.Grant `json:"-" cbor:"-"`
}

// Lists reports whether the answer to q may list a supervisor, or its children.
func (q *Query) Lists(name sup.Name) bool { return q.Grant == nil || q.Grant.Scope.HasApp(name) }

// AlarmsQuery returns the query for the alarms and undelivered durable messages of a child, or for a page
// of those of a supervisor if k.Child is empty.
func AlarmsQuery(k sup.Key, after string) Query {
	return Query{Kind: QueryAlarms, Alarms: &k, After: after}
}

// SchedulesQuery selects one schedule with its history, those of one supervisor if k.Child is empty,
// or all if k is zero. after is the Next of the previous page.
func SchedulesQuery(k sup.Key, after string) Query {
	return Query{Kind: QuerySchedules, Schedules: &k, After: after}
}

// SecretsQuery returns the query for one secret, or for a page of all if name is empty.
func SecretsQuery(name string) Query { return Query{Kind: QuerySecrets, Secret: &name} }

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
	Attempts  []sup.Attempt      `json:"attempts,omitempty" since:"13"` // for QueryHistory
	Secrets   []sup.SecretInfo   `json:"secrets,omitempty" since:"4"`   // for QuerySecrets
	Alarms    []sup.AlarmInfo    `json:"alarms,omitempty" since:"5"`    // for AlarmsQuery
	Manifest  *sup.Spec          `json:"manifest,omitempty" since:"3"`  // for QueryManifest, with replicas expanded
	ETag      string             `json:"etag,omitempty" since:"3"`      // for QueryManifest and QueryChanges

	ApartKinds []string            `json:"apart_kinds,omitempty" since:"5"` // the kind of each entry of Apart
	Images     []sup.ResolvedImage `json:"images,omitempty" since:"5"`      // for QueryChanges
	Wait       *sup.Wait           `json:"wait,omitempty" since:"9"`        // for Query.Request
	Examined   uint64              `json:"examined,omitempty" since:"13"`   // for Query.App: ID of the page's last event, even if it is omitted
}

// Export converts the answer to a QueryManifest into a manifest as a user would write it.
func (a *Answer) Export() (sup.Export, error) {
	m, err := a.Manifest.Collapsed()
	if err != nil {
		return sup.Export{}, &sup.Problem{Code: sup.CodeConflict, Supervisor: m.Name,
			Detail: fmt.Sprintf("cannot export the current specs of supervisor %q: %s", m.Name, err)}
	}
	if a.Cluster == nil || feature.VolumeDefaults.In(a.Cluster.Version) { // until then, the stored timeouts apply
		m = m.WithoutVolumeDefaults()
	}
	m = a.AsRequest(m)
	m.ImageOverrides = nil // the export names the deployed images
	m.Origin = nil         // it belongs to the files, not to their export
	return sup.Export{Manifest: m.Resolved(), ETag: a.ETag}, nil
}

// Discreet redacts the fields that only operators may see.
func (a *Answer) Discreet() { redact.Output(a) }

// AddWarnings appends the warnings of a preview.
func (a *Answer) AddWarnings(warnings []warning.Warning) {
	messages, kinds := warning.Split(warnings)
	a.Apart, a.ApartKinds = append(a.Apart, messages...), append(a.ApartKinds, kinds...)
}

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
	// TakesArgs means that a GetOrStart would give its arguments to the child.
	TakesArgs bool `json:"takes_args,omitempty" since:"12"`
}

// MaxPage bounds the children or events of one Answer.
const MaxPage = 1000

// MaxPageBytes is the approximate JSON size limit of one Answer. A page may exceed it by one item.
const MaxPageBytes = 512 << 10

// AsRequest returns a stored manifest in the form in which a request to the answering cluster means the same.
func (a *Answer) AsRequest(m sup.Spec) sup.Spec {
	if a.Cluster == nil || feature.CommandDefaults.In(a.Cluster.Version) { // until then, an earlier release may read it
		return m.WithNetworks(func(sup.Key, *sup.ChildSpec) sup.Network { return sup.NetworkHost })
	}
	return m
}
