package fsm

import sup "github.com/supnode/supnode/supervisor"

// RestartStep is one step of a node's restart in place (U1–U5). Exactly one of Announce, Extend and
// Resume is set. It is stale unless Session is live and no later step was applied. Repeating the
// last step succeeds without effect.
type RestartStep struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	Session sup.Session  `cbor:"2,keyasint"`
	Seq     uint64       `cbor:"3,keyasint"` // increases with each step of the session

	Announce *Restarting `cbor:"4,keyasint,omitempty"`
	// Extend asks for one lease of this length, in ns. If the cluster has only one server, its agents send
	// Extend too, because no lease is renewed while that server restarts.
	Extend int64 `cbor:"5,keyasint,omitempty"`
	// Resume says that the node has given up any extended lease, and ends its restart.
	Resume *Resumed `cbor:"6,keyasint,omitempty"`
}

// Restarting describes the binary that a node is about to execute.
type Restarting struct {
	Version  string `cbor:"1,keyasint,omitempty"`
	Level    uint64 `cbor:"2,keyasint"`
	By       string `cbor:"3,keyasint,omitempty"` // the requester, for the event
	Guardian int    `cbor:"4,keyasint,omitempty"` // the format version of the guardian, which is not replaced
}

// Resumed describes the process that serves after a restart. See Register for its other fields.
type Resumed struct {
	Failure   string   `cbor:"1,keyasint,omitempty"` // why the process is still the previous one
	Admin     string   `cbor:"2,keyasint,omitempty"`
	Tags      []Tag    `cbor:"3,keyasint,omitempty"`
	Behaviors []string `cbor:"4,keyasint,omitempty"`
	Level     uint64   `cbor:"5,keyasint"`
	Loopback  uint64   `cbor:"900,keyasint,omitempty" since:"9,optional"`
	// Crash describes how the previous process crashed, if this one follows a crash instead of a restart.
	Crash string `cbor:"1300,keyasint,omitempty" since:"12,optional"`
}
