// Package lease is an implementation detail that defines the messages between an agent and the leader:
// registration, lease renewal, orders and reports. docs/internals/protocol.md specifies their use
// (A1–A5, L1–L4).
//
// Each agent opens one sync stream (package rpc). A frame is a FromAgent or a ToAgent with any
// combination of fields set. Frames are ordered within a stream but not across streams.
package lease

import (
	"encoding/json"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// FromAgent is a frame from an agent to the leader.
type FromAgent struct {
	Hello    *Hello        `cbor:"1,keyasint,omitempty"`
	Register *fsm.Register `cbor:"2,keyasint,omitempty"`
	Renew    *Renew        `cbor:"3,keyasint,omitempty"`
	Reports  []fsm.Report  `cbor:"4,keyasint,omitempty"` // repeated until acknowledged; at most MaxBatch
	Goodbye  *Goodbye      `cbor:"5,keyasint,omitempty"`
	// Stopped confirms in-place stops. It is sent once per order.
	Stopped []Held `cbor:"120,keyasint,omitempty" since:"3"`
	// RestartStep is repeated until it is answered.
	RestartStep *fsm.RestartStep `cbor:"280,keyasint,omitempty" since:"4"`
}

// MaxBatch bounds the reports, acknowledgements and orders of one frame.
const MaxBatch = 512

// Hello identifies the agent on a new stream. Only a Renew may precede it.
type Hello struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	ID      string       `cbor:"2,keyasint"` // UUID of its state.db
	Gen     uint64       `cbor:"3,keyasint"` // the highest generation it has seen; ≥ the leader's forces a bump to Gen+1
	Session sup.Session  `cbor:"4,keyasint"` // the one it holds; zero = none
	Holding []Held       `cbor:"5,keyasint,omitempty"`
	// Settings come from the node's config file. Differences from the cluster's are returned in
	// Welcome.Differs; a version 1 cluster refuses the node instead.
	Settings fsm.Settings `cbor:"6,keyasint"`
	// Digest replaces Holding in a large cluster. Unless Welcome.Matched confirms it, a second Hello
	// with Holding follows.
	Digest fsm.SlotDigest `cbor:"190,keyasint,omitempty" since:"3,optional"`
	// Instance is the one that the agent registers with.
	Instance uint64 `cbor:"530,keyasint,omitempty" since:"5,optional"`
}

// Held is one incarnation that an agent has: starting, running or stopping.
type Held struct {
	Key     sup.Key         `cbor:"1,keyasint"`
	Inc     sup.Incarnation `cbor:"2,keyasint"`
	Running bool            `cbor:"3,keyasint,omitempty"` // its init has returned
}

// Renew asks for a grant (A1). The agent remembers when it sent Seq.
type Renew struct {
	Session sup.Session `cbor:"1,keyasint"`
	Seq     uint64      `cbor:"2,keyasint"`
	Left    int64       `cbor:"3,keyasint"` // ns left of its lease, 0 = none: less than TTL/2 is urgent (L1)
}

// Goodbye announces that the node is leaving (P3). It is sent again with Done once all children
// have stopped and been reported.
type Goodbye struct {
	Session sup.Session `cbor:"1,keyasint"`
	Done    bool        `cbor:"2,keyasint,omitempty"`
	Why     string      `cbor:"3,keyasint,omitempty"` // with Done: why some were stopped in place
	// Within is the time left, in ns, until the node must begin to stop its children; 0 if unknown.
	Within int64 `cbor:"100,keyasint,omitempty" since:"3,optional"`
	// KillWithin is the time left, in ns, until the node kills its remaining children; 0 if unknown.
	//
	// Deprecated: Only nodes of format 10 set it, but an unknown field would be an error.
	KillWithin int64 `cbor:"1220,keyasint,omitempty" since:"10,optional"`
}

// ToAgent is a frame from the leader to an agent.
type ToAgent struct {
	Welcome    *Welcome    `cbor:"1,keyasint,omitempty"`
	Registered *Registered `cbor:"2,keyasint,omitempty"`
	Grant      *Grant      `cbor:"3,keyasint,omitempty"`
	Refused    *Refused    `cbor:"4,keyasint,omitempty"`
	Spawns     []Spawn     `cbor:"5,keyasint,omitempty"`
	Stops      []Stop      `cbor:"6,keyasint,omitempty"`
	Acks       []Ack       `cbor:"7,keyasint,omitempty"`
	// Farewell answers Goodbye: Left is committed (Done), or the leader can't move anything and the
	// node must stop its children in place.
	Farewell *Farewell `cbor:"8,keyasint,omitempty"`
	// Shutdown tells the holder of a session to leave because the cluster is shutting down.
	Shutdown *sup.Session `cbor:"120,keyasint,omitempty" since:"3"`
	// RestartStep answers a step of a restart in place.
	RestartStep *RestartReply `cbor:"280,keyasint,omitempty" since:"4"`
	// Extend tells the holder of a session to extend its lease because the only server restarts (U4).
	Extend *sup.Session `cbor:"281,keyasint,omitempty" since:"4"`
	// Retract says that the only server has canceled its restart.
	Retract bool `cbor:"282,keyasint,omitempty" since:"4"`
	// Offers carries durable messages to running actors.
	Offers []Offer `cbor:"740,keyasint,omitempty" since:"6"`
	// EndWaits lists stopping commands that must end with their main process.
	//
	// Deprecated: Only leaders of format 10 set it, but an unknown field would be an error.
	EndWaits []Held `cbor:"1220,keyasint,omitempty" since:"10,optional"`
}

// Offer asks an incarnation to handle a durable message. The incarnation ignores it if it has reported
// on a message in a checkpoint whose Seq is above After.
type Offer struct {
	Key   sup.Key         `cbor:"1,keyasint"`
	Inc   sup.Incarnation `cbor:"2,keyasint"`
	After uint64          `cbor:"3,keyasint,omitempty"`
	From  sup.Key         `cbor:"4,keyasint"`
	Data  []byte          `cbor:"5,keyasint"`
	// Failures counts the earlier attempts to deliver the message.
	Failures int `cbor:"1375,keyasint,omitempty" since:"13,optional"`
}

// RestartReply reports that a RestartStep was applied or refused.
type RestartReply struct {
	Session sup.Session `cbor:"1,keyasint"`
	Seq     uint64      `cbor:"2,keyasint"`
	Refused string      `cbor:"3,keyasint,omitempty"`
}

// Welcome answers Hello.
type Welcome struct {
	Term    uint64       `cbor:"1,keyasint"`
	Leader  sup.NodeName `cbor:"2,keyasint"`
	Gen     uint64       `cbor:"3,keyasint"`
	Current sup.Session  `cbor:"4,keyasint"` // the node's session in the state, which Register must name
	Live    bool         `cbor:"5,keyasint"` // whether Current is live
	TTL     int64        `cbor:"6,keyasint"`
	H       int64        `cbor:"7,keyasint"`
	// Refused is set when this node may not join; the text gives the remedy. The stream is closed
	// after it.
	Refused string `cbor:"8,keyasint,omitempty"`
	// Differs describes how the node's config file differs from the cluster settings.
	Differs string `cbor:"9,keyasint,omitempty" since:"2,optional"`
	// Matched is set if Hello.Digest is that of the node's slots, and all of them are running.
	Matched bool `cbor:"190,keyasint,omitempty" since:"3,optional"`
}

// Registered answers Register once it is committed.
type Registered struct {
	Nonce   uint64      `cbor:"1,keyasint"`
	Session sup.Session `cbor:"2,keyasint"` // zero: stale, Current has the session to name in the next attempt
	Current sup.Session `cbor:"3,keyasint"`
	Refused string      `cbor:"4,keyasint,omitempty"`
	// CannotResume tells the agent to kill its keep commands and register again (K3).
	CannotResume bool `cbor:"120,keyasint,omitempty" since:"3"`
	// InUse means that the live session belongs to another instance of the node (P5). The agent waits
	// for that session to end, unless Refused is set because the other instance is certainly running.
	InUse bool `cbor:"530,keyasint,omitempty" since:"5,optional"`
}

// Grant answers one Renew after a confirmation (L1). It carries the lease settings that the agent must use.
type Grant struct {
	Session sup.Session `cbor:"1,keyasint"`
	Seq     uint64      `cbor:"2,keyasint"`
	TTL     int64       `cbor:"3,keyasint"`
	Fence   int64       `cbor:"4,keyasint"`
	H       int64       `cbor:"5,keyasint"`
	// Stagger is the period, in ns, over which the agents of a large cluster spread their dials.
	Stagger int64 `cbor:"190,keyasint,omitempty" since:"3,optional"`
}

// Refused reports that Session is not the node's live session, or that Gen is newer: a lapse (A4).
type Refused struct {
	Session sup.Session `cbor:"1,keyasint"`
	Gen     uint64      `cbor:"2,keyasint"`
}

// Spawn orders an incarnation to be started.
type Spawn struct {
	Session         sup.Session       `cbor:"1,keyasint"`
	Key             sup.Key           `cbor:"2,keyasint"`
	Inc             sup.Incarnation   `cbor:"3,keyasint"`
	Behavior        string            `cbor:"4,keyasint"`
	Args            []json.RawMessage `cbor:"5,keyasint,omitempty"`
	InitTimeout     int64             `cbor:"6,keyasint"` // ns (S14a)
	ShutdownTimeout int64             `cbor:"7,keyasint"` // ns, -1 = infinity; used when the node stops it by itself
	// Attempt is set for a scheduled command.
	Attempt *Attempt `cbor:"170,keyasint,omitempty" since:"3"`
	// MayEnd makes a normal exit before readiness a success, for transient and temporary children.
	MayEnd bool `cbor:"8,keyasint,omitempty" since:"2,optional"`
	// Trial marks a rollout step that can be reverted. A command without a readiness condition must
	// then stay up briefly to count as started (S50).
	Trial bool `cbor:"9,keyasint,omitempty" since:"2,optional"`
	// State is the child's checkpoint (S60).
	State []byte `cbor:"10,keyasint,omitempty" since:"2,optional"`
	// Alarms are the actor's encoded alarms.
	Alarms []byte `cbor:"250,keyasint,omitempty" since:"4"`
	// Keep exempts the command from fencing (on_disconnect: keep).
	Keep bool `cbor:"120,keyasint,omitempty" since:"3"`
	// Secrets are sent nowhere else, and the agent keeps them only in memory.
	Secrets []Secret `cbor:"210,keyasint,omitempty" since:"4"`
	// AssignPort has the node choose the command's PORT and expand it in Args.
	AssignPort bool `cbor:"230,keyasint,omitempty" since:"5"`
	// ProxyPorts are the command's ports that expect the PROXY protocol. 0 is its PORT.
	ProxyPorts []int `cbor:"231,keyasint,omitempty" since:"5,optional"`
	// Route is set if the command has a route, which its probes then imitate.
	Route *Route `cbor:"660,keyasint,omitempty" since:"6,optional"`
	// ExpandSecrets has the node replace references to Secrets in the command's env.
	ExpandSecrets bool `cbor:"661,keyasint,omitempty" since:"6,optional"`
	// ReportInterval is the time, in ns, between the reports about a command that is still starting, or 0 for none.
	ReportInterval int64 `cbor:"830,keyasint,omitempty" since:"7,optional"`
	// MaxInitTimeout, if set, exempts from InitTimeout the time in which the command waits for a processor or a
	// disk. It is then the limit of the whole start, in ns (S14b).
	MaxInitTimeout int64 `cbor:"1300,keyasint,omitempty" since:"11,optional"`
	// ListenPorts are published ports on which the command must listen before it is ready (S50b). 0 is its PORT.
	ListenPorts []int `cbor:"1550,keyasint,omitempty" since:"12,optional"`
	// ListenTimeout, in ns, replaces a shorter InitTimeout while the start waits only for one of them.
	ListenTimeout int64 `cbor:"1551,keyasint,omitempty" since:"12,optional"`
	// ReadyFrom delays InitTimeout until one of these ports has accepted a connection. 0 is the command's PORT.
	// ListenTimeout applies until then.
	ReadyFrom []int `cbor:"1690,keyasint,omitempty" since:"13,optional"`
	// ErrorTimeout, in ns, ends a start whose HTTP probe has answered with status 500 for that long.
	ErrorTimeout int64 `cbor:"1691,keyasint,omitempty" since:"13,optional"`
}

// Route is what the node that runs a command knows about its route.
type Route struct {
	Host string `cbor:"1,keyasint"`           // one that the route matches
	Port int    `cbor:"2,keyasint,omitempty"` // 0 is the command's PORT
	TLS  bool   `cbor:"3,keyasint,omitempty"`
	// Proven means that the command has run with this spec. If it is slow to listen, it is then unready
	// instead of being killed, as a start that it has always passed must not begin to fail.
	Proven bool `cbor:"4,keyasint,omitempty"`
	// ListenTimeout, in ns, replaces a shorter InitTimeout while the start waits only for Port.
	ListenTimeout int64 `cbor:"5,keyasint,omitempty" since:"7,optional"`
}

// Stop orders an incarnation to stop gracefully. It is killed after the timeout (S14).
type Stop struct {
	Session sup.Session     `cbor:"1,keyasint"`
	Key     sup.Key         `cbor:"2,keyasint"`
	Inc     sup.Incarnation `cbor:"3,keyasint"`
	Timeout int64           `cbor:"4,keyasint"`           // ns, 0 = kill at once, -1 = infinity
	Move    bool            `cbor:"5,keyasint,omitempty"` // its Move is proposed; its exit is reported as ReportMoved
	// InPlace stops a child of a leaving node without freeing its slot. Stopped confirms it (P4).
	InPlace bool `cbor:"120,keyasint,omitempty" since:"3"`
}

// Ack confirms that a report of that kind for Inc is committed or stale, and need not be resent.
type Ack struct {
	Key  sup.Key         `cbor:"1,keyasint"`
	Inc  sup.Incarnation `cbor:"2,keyasint"`
	Kind fsm.ReportKind  `cbor:"3,keyasint"`
	Seq  uint64          `cbor:"240,keyasint,omitempty" since:"4"`
}

// Farewell answers Goodbye.
type Farewell struct {
	Done        bool   `cbor:"1,keyasint,omitempty"` // Left is committed: the process may exit
	StopInPlace string `cbor:"2,keyasint,omitempty"` // why nothing can be moved
}
