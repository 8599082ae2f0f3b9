package fsm

import (
	"strings"
	"unicode/utf8"

	sup "github.com/supnode/supnode/supervisor"
)

// Entry is one log entry: commands to apply in order, followed by proposed placements. It contains
// every input of Apply other than the state.
type Entry struct {
	Clock      int64         `cbor:"1,keyasint"`           // proposer's cluster time, ns; Apply takes the maximum (protocol.md, Clock)
	Wall       int64         `cbor:"2,keyasint"`           // proposer's wall clock, Unix ns; for display only
	Commands   []Command     `cbor:"3,keyasint,omitempty"` // applied in order, each with its own Result
	Placements []Placement   `cbor:"4,keyasint,omitempty"` // applied after all commands, to slots that then want a node
	Unplaced   []Unplaceable `cbor:"5,keyasint,omitempty"` // applied last, to slots that still want a node
	// Term is the proposer's term, or 0 for any. An entry appended in another term is ignored,
	// because its proposer does not know of the leases granted since.
	Term uint64 `cbor:"6,keyasint,omitempty"`
	// Most limits the children that the entry frees from lost sessions or adds to starting
	// supervisors. CarryOn handles the rest. Zero means no limit.
	Most int `cbor:"7,keyasint,omitempty" since:"2"`
	// Agreed is the wall time on which the servers agree (T1), in Unix ms. It is 0 if there is none
	// or no schedule needs it.
	Agreed int64 `cbor:"260,keyasint,omitempty" since:"4"`
	// Unresponsive is nil if the proposer has heard from every live node.
	Unresponsive *Unresponsive `cbor:"320,keyasint,omitempty" since:"4"`
	// Paused is for how long the clock of a local node has stood still since its previous entry, in ns.
	Paused int64 `cbor:"1040,keyasint,omitempty" since:"10"`
}

// Command is a union: exactly one pointer besides Request is set. commandKinds declares how each
// is applied.
type Command struct {
	Request *Request `cbor:"1,keyasint,omitempty"` // set on client requests (S36)

	Bootstrap  *Bootstrap  `cbor:"2,keyasint,omitempty"`
	Establish  *Establish  `cbor:"3,keyasint,omitempty"`
	Tick       *Tick       `cbor:"4,keyasint,omitempty"`
	Register   *Register   `cbor:"5,keyasint,omitempty"`
	NodeDown   *NodeDown   `cbor:"6,keyasint,omitempty"`
	Leave      *Leave      `cbor:"7,keyasint,omitempty"`
	Left       *Left       `cbor:"8,keyasint,omitempty"`
	Report     *Report     `cbor:"9,keyasint,omitempty"`
	SetTTL     *SetTTL     `cbor:"10,keyasint,omitempty"`
	TTLRetired *TTLRetired `cbor:"11,keyasint,omitempty"`
	Bump       *Bump       `cbor:"12,keyasint,omitempty"`
	Released   *Released   `cbor:"13,keyasint,omitempty"`

	StartSupervisor *StartSupervisor `cbor:"20,keyasint,omitempty"`
	StopSupervisor  *StopSupervisor  `cbor:"21,keyasint,omitempty"`
	StartChild      *StartChild      `cbor:"22,keyasint,omitempty"`
	TerminateChild  *TerminateChild  `cbor:"23,keyasint,omitempty"`
	RestartChild    *RestartChild    `cbor:"24,keyasint,omitempty"`
	ApplyManifest   *ApplyManifest   `cbor:"25,keyasint,omitempty"`
	StopChild       *StopChild       `json:"stop_child" cbor:"26,keyasint,omitempty" since:"2"`

	Activate  *Activate  `json:"actors on demand" cbor:"150,keyasint,omitempty" since:"3"`
	Passivate *Passivate `json:"passivation" cbor:"151,keyasint,omitempty" since:"3"`

	Drain      *Drain      `cbor:"40,keyasint,omitempty"`
	ForgetNode *ForgetNode `cbor:"41,keyasint,omitempty"`
	Rebalance  *Rebalance  `cbor:"42,keyasint,omitempty"`
	Move       *Move       `cbor:"43,keyasint,omitempty"`

	Deliver   *Deliver   `cbor:"50,keyasint,omitempty"`
	Delivered *Delivered `cbor:"51,keyasint,omitempty"`

	Checkpoint *Checkpoint `json:"checkpoint" cbor:"52,keyasint,omitempty" since:"2"`

	Upgrade *Upgrade `json:"cluster upgrade" cbor:"60,keyasint,omitempty" since:"2"`
	Servers *Servers `cbor:"61,keyasint,omitempty" since:"2"`
	CarryOn *CarryOn `cbor:"62,keyasint,omitempty" since:"2"`
	Stage   *Stage   `cbor:"63,keyasint,omitempty" since:"2"`
	SetName *SetName `json:"names" cbor:"64,keyasint,omitempty" since:"2"`
	Set     *Set     `json:"cluster set" cbor:"65,keyasint,omitempty" since:"2"`

	Abandon         *Abandon         `cbor:"120,keyasint,omitempty" since:"3"`
	ReleaseNode     *ReleaseNode     `json:"nodes release" cbor:"121,keyasint,omitempty" since:"3"`
	ShutdownCluster *ShutdownCluster `json:"cluster shutdown" cbor:"122,keyasint,omitempty" since:"3"`

	ResumeSupervisor *ResumeSupervisor `json:"sup resume" cbor:"80,keyasint,omitempty" since:"3"`
	PurgeSupervisor  *PurgeSupervisor  `json:"sup purge" cbor:"81,keyasint,omitempty" since:"3"`
	Rollback         *Rollback         `json:"sup rollback" cbor:"82,keyasint,omitempty" since:"3"`

	RollingRestart *RollingRestart `json:"sup restart" cbor:"100,keyasint,omitempty" since:"3"`
	CancelRollout  *CancelRollout  `json:"sup cancel" cbor:"101,keyasint,omitempty" since:"3"`

	AdvanceSchedule *AdvanceSchedule `cbor:"170,keyasint,omitempty" since:"3"`
	ExpireRun       *ExpireRun       `cbor:"171,keyasint,omitempty" since:"3"`
	ControlSchedule *ControlSchedule `json:"schedules" cbor:"172,keyasint,omitempty" since:"3"`

	ListBundle    *ListBundle    `json:"bundle" cbor:"200,keyasint,omitempty" since:"4"`
	UnlistBundles *UnlistBundles `cbor:"201,keyasint,omitempty" since:"4"`

	OpenVolumes *OpenVolumes `cbor:"560,keyasint,omitempty" since:"5"`
	BindVolume  *BindVolume  `json:"volumes" cbor:"561,keyasint,omitempty" since:"5"`

	RecordVolumeUse *RecordVolumeUse `cbor:"620,keyasint,omitempty" since:"6"`
	RecordBackup    *RecordBackup    `json:"backups" cbor:"680,keyasint,omitempty" since:"6"`

	PutSecret    *PutSecret    `json:"secrets put" cbor:"210,keyasint,omitempty" since:"4"`
	RevertSecret *RevertSecret `json:"secrets revert" cbor:"211,keyasint,omitempty" since:"4"`
	DeleteSecret *DeleteSecret `json:"secrets rm" cbor:"212,keyasint,omitempty" since:"4"`
	RekeySecret  *RekeySecret  `json:"secrets rekey" cbor:"213,keyasint,omitempty" since:"5"`

	ChangeTokens *ChangeTokens `json:"stored tokens" cbor:"700,keyasint,omitempty" since:"6"`

	RestartStep *RestartStep `cbor:"280,keyasint,omitempty" since:"4"`

	SetMaintenance *SetMaintenance `json:"maintenance" cbor:"1740,keyasint,omitempty" since:"13"`
}

// Request identifies a client request. Each key takes effect once (S36).
type Request struct {
	Key  string `cbor:"1,keyasint"`                              // at most 255 bytes
	Hash []byte `cbor:"2,keyasint"`                              // SHA-256 of the request, to detect idempotency_key_reused
	Own  bool   `cbor:"3,keyasint,omitempty"`                    // a node generated Key, which then expires in minutes
	By   string `cbor:"4,keyasint,omitempty" since:"2,optional"` // the requester, for the change_requested event
}

// Bootstrap is a cluster's first command. It is stale afterwards.
type Bootstrap struct {
	Cluster  string   `cbor:"1,keyasint"` // UUID
	Settings Settings `cbor:"2,keyasint"`
	Version  int      `cbor:"3,keyasint,omitempty" since:"2"` // highest version that all servers support; 0 means 1
}

// Upgrade permanently raises the cluster version. Nodes that do not support it can no longer join.
type Upgrade struct {
	Version int `cbor:"1,keyasint"`
	// Emptied lists servers that lost their data and await replacement. Their recorded versions are
	// ignored.
	Emptied []sup.NodeName `cbor:"2,keyasint,omitempty"`
	// ExpandSecrets accepts that references to secrets in a stored env are no longer passed literally.
	ExpandSecrets bool `cbor:"830,keyasint,omitempty" since:"7,optional"`
}

// Servers records the Raft configuration. If a name occurs twice, the later server replaces the
// earlier. The leader proposes it whenever the state differs.
type Servers struct {
	List []Server `cbor:"1,keyasint"`
}

// Establish is every leader's first command, its barrier, and emits leader_changed. It is stale
// unless Term exceeds the last one.
type Establish struct {
	Term   uint64       `cbor:"1,keyasint"`
	Leader sup.NodeName `cbor:"2,keyasint"`
}

// Tick changes nothing but the clock; its commit proves that a quorum still followed (L1).
type Tick struct{}

// Register gives a node a new session (A4) and ends the previous one, as NodeDown would (P1). It is
// stale unless Replaces is still the node's session.
type Register struct {
	Node      sup.NodeName `cbor:"1,keyasint"`
	ID        string       `cbor:"2,keyasint"` // UUID of its state.db; another one under a known name is refused (node_in_use)
	Replaces  sup.Session  `cbor:"3,keyasint"` // zero: never registered
	Nonce     uint64       `cbor:"4,keyasint"` // echoed in the Result
	Addr      string       `cbor:"5,keyasint"` // host:port of its node port
	Admin     string       `cbor:"6,keyasint,omitempty"`
	Voter     bool         `cbor:"7,keyasint,omitempty"`
	Tags      []Tag        `cbor:"8,keyasint,omitempty"` // sorted by key
	Behaviors []string     `cbor:"9,keyasint,omitempty"` // sorted
	Level     uint64       `cbor:"10,keyasint"`          // highest feature level its binary understands
	// Crash identifies the child code that crashed the node's previous process (S46), if known.
	Crash *sup.Crash `cbor:"20,keyasint,omitempty" since:"2"`
	// Resumes says that the process still accounts for the keep commands of its previous session,
	// whose slots then stay held (K3).
	Resumes bool `cbor:"120,keyasint,omitempty" since:"3"`
	// Reconnects says that this process has had a session before.
	Reconnects bool `cbor:"121,keyasint,omitempty" since:"3,optional"`
	// Instance identifies the data directory's lock during one boot of the host (P5), or is 0.
	Instance uint64 `cbor:"530,keyasint,omitempty" since:"5,optional"`
	// Loopback identifies the node's loopback interface by its boot ID and network namespace (P2), or is 0.
	Loopback uint64 `cbor:"900,keyasint,omitempty" since:"9,optional"`
}

// Tag is one of a node's tags.
type Tag struct {
	Key   string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint"`
}

// NodeDown declares the session of a node dead (L4): only after proof or after the leader's wait. Stale unless live.
type NodeDown struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	Session sup.Session  `cbor:"2,keyasint"`
	Why     string       `cbor:"3,keyasint,omitempty"` // a reason for display
	// Crash identifies the child code that crashed the node's process (S46), if known.
	Crash *sup.Crash `cbor:"4,keyasint,omitempty" since:"2"`
	// Proven says that the node's processes are known to be dead (P2), including keep commands.
	Proven bool `cbor:"120,keyasint,omitempty" since:"3"`
}

// Leave begins a node's graceful shutdown (P3). The node accepts no more children, and its
// children move without charging the restart intensity: gradually through Move if Paced is set, otherwise
// all at once.
type Leave struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	Session sup.Session  `cbor:"2,keyasint"`
	Paced   bool         `cbor:"3,keyasint,omitempty"`
}

// Left ends the session of a node that has stopped all its children. Any remaining slots are freed
// and restarted elsewhere, without charging the restart intensity. Why explains a handover that was
// incomplete.
type Left struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	Session sup.Session  `cbor:"2,keyasint"`
	Why     string       `cbor:"3,keyasint,omitempty"`
}

// Drain excludes a node from placement and has its children moved where possible, until it is
// undone. It persists across restarts of the node.
type Drain struct {
	Node sup.NodeName `cbor:"1,keyasint"`
	Undo bool         `cbor:"2,keyasint,omitempty"`
}

// ForgetNode removes an agent that is down or has left, so that its name can be reused.
type ForgetNode struct {
	Node sup.NodeName `cbor:"1,keyasint"`
	// Revoke makes all nodes reject the node's existing certificates, even if it was already
	// removed.
	Revoke bool `json:"revoke" cbor:"2,keyasint,omitempty" since:"2"`
	// WithVolumes confirms the removal of a node to which volumes are bound. They stay bound to its name.
	WithVolumes bool `cbor:"620,keyasint,omitempty" since:"6,optional"`
}

// Rebalance moves children to even out the load. Max is the requested limit, or 0 for MaxMoves.
// Moves is the leader's plan, of which Apply accepts the moves that are still valid.
type Rebalance struct {
	Max   int        `cbor:"1,keyasint,omitempty"`
	Moves []sup.Move `cbor:"2,keyasint,omitempty"`
}

// Move stops a child for a drain or a rebalance, without charging the restart intensity (S16). It is stale
// unless the slot holds that incarnation and State.Moves allows the move.
type Move struct {
	Key sup.Key         `cbor:"1,keyasint"`
	Inc sup.Incarnation `cbor:"2,keyasint"`
	// Force moves a replica without a free turn, because its leaving node is running out of time.
	Force bool `cbor:"100,keyasint,omitempty" since:"3"`
	// Unfit records that no target can start the child's command, instead of moving it (S58).
	Unfit bool `cbor:"101,keyasint,omitempty" since:"3"`
}

// Deliver gives Node the exclusive right to deliver a client's message to an actor. It is pending
// until Delivered reports the result. Claim distinguishes attempts under the same request key.
type Deliver struct {
	Key   sup.Key      `cbor:"1,keyasint"` // the recipient
	Node  sup.NodeName `cbor:"2,keyasint"`
	Claim uint64       `cbor:"3,keyasint"` // drawn at random; not 0
}

// Delivered completes a Deliver. It is stale unless that Claim is pending.
type Delivered struct {
	Request string `cbor:"1,keyasint"` // the request's key
	Claim   uint64 `cbor:"2,keyasint"`
	// Outcome is the delivery result. Nil means that the message was not delivered and the key can
	// be reused.
	Outcome *Outcome `cbor:"3,keyasint,omitempty"`
}

// Report is an agent's report about one incarnation. It is stale unless the slot holds that
// incarnation.
type Report struct {
	Key    sup.Key         `cbor:"1,keyasint"`
	Inc    sup.Incarnation `cbor:"2,keyasint"`
	Kind   ReportKind      `cbor:"3,keyasint"`
	Reason sup.ExitReason  `cbor:"4,keyasint,omitempty"` // set for ReportEnded
	Detail string          `cbor:"5,keyasint,omitempty"` // set for ReportEnded; at most MaxDetail bytes
	// PID is the command's main process, in a Running report. Output is its last output, at most
	// MaxWords bytes, in an Ended report.
	PID    int    `cbor:"6,keyasint,omitempty" since:"2,optional"`
	Output string `cbor:"7,keyasint,omitempty" since:"2,optional"`
	// Unfit marks a report whose node could not start the child at all, or cannot read its state.
	Unfit bool `cbor:"8,keyasint,omitempty" since:"2,optional"`
	// Unleased marks an exit while the node had no lease. Such exits arrive in a burst, so they do
	// not count towards the restart intensity (K6).
	Unleased bool `cbor:"120,keyasint,omitempty" since:"3,optional"`
	// Seq numbers the Readiness reports of an incarnation, from 1.
	Seq uint64 `cbor:"240,keyasint,omitempty" since:"4"`
	// Cause explains the exit of a command. Unlike Detail, it never quotes the output of a program.
	Cause string `cbor:"541,keyasint,omitempty" since:"5,optional"`
	// LeftProcesses marks an exit after which processes of the command had to be killed.
	LeftProcesses bool `cbor:"542,keyasint,omitempty" since:"5,optional"`
	// ExitStatus accompanies a Cause; see supervisor.Exit.
	ExitStatus int `cbor:"543,keyasint,omitempty" since:"5,optional"`
	// Start is set in a Readiness report about a command that is still starting.
	Start *StartProgress `cbor:"830,keyasint,omitempty" since:"7"`
	// RolledBack marks the exit of an actor that has discarded unsaved changes of its state.
	RolledBack bool `cbor:"840,keyasint,omitempty" since:"7,optional"`
	// Leftovers names the processes that a graceful stop killed besides the main process.
	Leftovers string `cbor:"910,keyasint,omitempty" since:"9,optional"`
	// Undecodable marks an init that failed because the node's program cannot decode the child's arguments.
	Undecodable bool `cbor:"1040,keyasint,omitempty" since:"10,optional"`
	// Unreadable marks an Unfit exit of an actor whose checkpoint the node's program cannot read.
	Unreadable bool `cbor:"1540,keyasint,omitempty" since:"12,optional"`
}

// ReportKind is the type of a Report.
type ReportKind uint8

// The kinds of reports. An Ended slot that was Stopping completes its stop; any other has exited.
const (
	ReportRunning    ReportKind = 1 // init has returned
	ReportEnded      ReportKind = 2 // the incarnation has exited
	ReportInitFailed ReportKind = 3 // init failed and the incarnation has exited (S12, S18, S31)
	ReportHanging    ReportKind = 4 // the incarnation still runs after its stop deadline (S14)
	ReportMoved      ReportKind = 5 // the incarnation exited for a Move, which may not be applied yet
	ReportReadiness  ReportKind = 6 // Detail says why ready.recheck fails, or is empty if it passes again
)

// Final reports whether the incarnation has exited.
func (k ReportKind) Final() bool {
	return k == ReportEnded || k == ReportInitFailed || k == ReportMoved
}

// Set changes cluster settings (D1). Zero fields are unchanged.
type Set struct {
	HeartbeatInterval int64  `cbor:"1,keyasint,omitempty"` // ns
	LeaseTTL          int64  `cbor:"2,keyasint,omitempty"` // ns
	FastFailover      string `cbor:"3,keyasint,omitempty"`
	EventHistory      int64  `cbor:"4,keyasint,omitempty"` // bytes

	RetainedBytes int64 `json:"retained_bytes" cbor:"80,keyasint,omitempty" since:"3"`
}

// SetTTL changes the lease settings without validation. Logs of format 1 contain it.
type SetTTL struct {
	HeartbeatInterval int64 `cbor:"1,keyasint"` // ns
	LeaseTTL          int64 `cbor:"2,keyasint"` // ns
}

// TTLRetired drops the previous, longer TTL once a leader has waited for its leases to expire.
type TTLRetired struct {
	LeaseTTL int64 `cbor:"1,keyasint"` // the TTL to drop; the command is stale if another is retiring
}

// Bump raises the cluster generation after a restore, or when an agent reports a later one. It
// ends all sessions and holds the state: placements are ignored and no stop is acknowledged until
// Released. It is stale unless Gen exceeds the current generation.
type Bump struct {
	Gen uint64 `cbor:"1,keyasint"`
}

// Released ends the hold of a Bump, once the longest possible lease has expired. In version 1 that
// wait restarts with each leader. It is stale unless the state is held in generation Gen.
type Released struct {
	Gen uint64 `cbor:"1,keyasint"`
}

// StartSupervisor starts a supervisor (S12); Spec has its defaults filled in and is valid.
type StartSupervisor struct {
	Spec sup.Spec     `cbor:"1,keyasint"`
	Home sup.NodeName `cbor:"2,keyasint,omitempty"`
	// Once marks a manifest of the config file: created once in the cluster's life, never again after a stop.
	Once bool `cbor:"3,keyasint,omitempty"`
	// Staged is the number of children sent ahead with Stage. If it is set, Spec has no children.
	Staged int `cbor:"4,keyasint,omitempty" since:"2"`
	// KeepData keeps the checkpoints and the dynamic children of a stopped supervisor of this name.
	KeepData bool `json:"keep_data" cbor:"740,keyasint,omitempty" since:"6"`
}

// StopSupervisor stops a supervisor and its children in reverse start order (S13).
type StopSupervisor struct {
	Name   sup.Name `cbor:"1,keyasint"`
	Reason string   `cbor:"2,keyasint,omitempty"` // default "shutdown"
	Now    bool     `json:"now" cbor:"3,keyasint,omitempty" since:"2"`
	// KeepData retains the checkpoints below a sub-supervisor that a manifest declares.
	KeepData bool `json:"keep_data" cbor:"990,keyasint,omitempty" since:"8,optional"`
}

// StartChild adds a child (S31): Spec for a static strategy, Args for simple_one_for_one (S34).
type StartChild struct {
	Supervisor sup.Name       `cbor:"1,keyasint"`
	Spec       *sup.ChildSpec `cbor:"2,keyasint,omitempty"`
	Args       [][]byte       `cbor:"3,keyasint,omitempty"` // JSON values
}

// TerminateChild stops and removes a child (S32). In this and other commands, Now kills
// immediately (S48).
type TerminateChild struct {
	Key sup.Key `cbor:"1,keyasint"`
	Now bool    `json:"now" cbor:"2,keyasint,omitempty" since:"2"`
}

// RestartChild stops and starts a child again, without charging the restart intensity (S33, S16).
type RestartChild struct {
	Key sup.Key `cbor:"1,keyasint"`
	Now bool    `json:"now" cbor:"2,keyasint,omitempty" since:"2"`
}

// StopChild stops a child but keeps its record, until it is restarted manually (S47).
type StopChild struct {
	Key sup.Key `cbor:"1,keyasint"`
	Now bool    `cbor:"2,keyasint,omitempty"`
}

// ApplyManifest updates a supervisor to match a manifest, or starts it if it is missing or
// stopped. Spec must be valid and have its defaults filled in.
type ApplyManifest struct {
	Spec sup.Spec     `cbor:"1,keyasint"`
	Home sup.NodeName `cbor:"2,keyasint,omitempty"` // used if the apply creates the supervisor
	// Staged is the number of children sent ahead with Stage. If it is set, Spec has no children.
	Staged int `cbor:"3,keyasint,omitempty" since:"2"`
	// IfMatch, if set, must equal State.ETag when the operation begins.
	IfMatch string `json:"If-Match" cbor:"80,keyasint,omitempty" since:"3"`
	// NewVolumes lets the leader accept an empty volume in place of an existing mount. Apply ignores it.
	NewVolumes bool `json:"new_volumes" cbor:"560,keyasint,omitempty" since:"5,optional"`
	// Scale is set in a request whose Spec the leader has yet to derive from the current state.
	Scale *Scale `json:"scale" cbor:"100,keyasint,omitempty" since:"3"`
	// Scaled is the replica set whose count is the only change. Such an apply records no revision.
	Scaled *sup.Key `cbor:"220,keyasint,omitempty" since:"4"`
	// Force lets the rollout stop the last replica that serves (S52).
	Force bool `json:"force" cbor:"221,keyasint,omitempty" since:"4"`
	// KeepImages makes the leader give each tag the digest that the supervisor has recorded for it, if
	// any. Apply ignores it.
	KeepImages bool `json:"keep_images" cbor:"300,keyasint,omitempty" since:"5"`
	// Pull makes the leader resolve the tags of children with a named volume too. Apply ignores it.
	Pull bool `json:"pull" cbor:"600,keyasint,omitempty" since:"6,optional"`
	// AllowDataLoss makes the leader accept a change that endangers the data of a child. Apply ignores it.
	AllowDataLoss bool `json:"allow_data_loss" cbor:"601,keyasint,omitempty" since:"6,optional"`
	// Listening has the published ports on which the leader has found the replaced children listening (S50b).
	Listening []int `cbor:"1550,keyasint,omitempty" since:"12,optional"`
}

// Placement proposes a node for a slot. Apply ignores it unless the slot awaits placement, Session
// is the node's live session and the node is eligible (S28). The entry's index becomes the
// incarnation's.
type Placement struct {
	Key     sup.Key      `cbor:"1,keyasint"`
	Node    sup.NodeName `cbor:"2,keyasint"`
	Session sup.Session  `cbor:"3,keyasint"`
}

// Unplaceable reports that the leader found no node for a slot (S19). A first start fails with the
// problem; a restart stays pending.
type Unplaceable struct {
	Key     sup.Key     `cbor:"1,keyasint"`
	Problem sup.Problem `cbor:"2,keyasint"` // no_available_node, behavior_not_found or selector_not_registered
	// Seat identifies the placement request that the leader saw, so that a newer one, possibly with
	// another spec, does not match. Zero matches any.
	Seat uint64 `cbor:"3,keyasint,omitempty"`
}

// ResultStatus is the status of a Result.
type ResultStatus uint8

// The statuses of results. Stale is a result, not an error: the command's precondition did not hold.
const (
	OK      ResultStatus = 1
	Stale   ResultStatus = 2
	Pending ResultStatus = 3 // committed; its outcome follows under the request's key (Applied.Completed)
	Refused ResultStatus = 4 // Problem says why
)

// Result is the result of one command.
type Result struct {
	Status  ResultStatus
	Session sup.Session // the new session of a Register, or the current one if it is stale
	Nonce   uint64      // echoed from a Register
	Outcome *Outcome    // set if the request is complete (OK or Refused)
	Problem *sup.Problem
	// CannotResume marks a stale Register whose Resumes was rejected.
	CannotResume bool
}

// Outcome is the final result of a request. It is stored under the request's key and returned for
// retries (S36).
type Outcome struct {
	Problem     *sup.Problem `cbor:"1,keyasint,omitempty"` // nil on success
	Supervisor  sup.Name     `cbor:"2,keyasint,omitempty"`
	Child       sup.ChildID  `cbor:"3,keyasint,omitempty"` // the child started or restarted
	Node        sup.NodeName `cbor:"4,keyasint,omitempty"`
	Incarnation uint64       `cbor:"5,keyasint,omitempty"`
	Index       uint64       `cbor:"6,keyasint"`            // the entry that completed it
	Moves       []sup.Move   `cbor:"20,keyasint,omitempty"` // the accepted moves of a Rebalance
	Changes     []sup.Change `cbor:"21,keyasint,omitempty"` // the plan of an ApplyManifest
	Reply       []byte       `cbor:"22,keyasint,omitempty"` // for Deliver: the call's JSON reply
	Unkept      int          `cbor:"23,keyasint,omitempty"` // bytes of a Reply that is not kept
	Claim       uint64       `cbor:"24,keyasint,omitempty"` // for a pending Deliver; not stored
	// OrphanNodes may still run a copy of the stopped children. The leader adds them to its reply.
	OrphanNodes []sup.NodeName `cbor:"120,keyasint,omitempty" since:"3,optional"`
	Rollout     *Rollout       `cbor:"100,keyasint,omitempty" since:"3"` // the result of a RollingRestart
	Secret      string         `cbor:"600,keyasint,omitempty" since:"5"` // the name of a generated secret; not stored

	Run uint64 `cbor:"170,keyasint,omitempty" since:"3"` // the run that a ControlSchedule began
	// Variables is the result of PutSecret.Compare. It is not stored.
	Variables []string `cbor:"730,keyasint,omitempty" since:"6,optional"`
	// Kills lists the first children that were killed during the request because they did not stop in time.
	Kills []Kill `cbor:"601,keyasint,omitempty" since:"6,optional"`
	// Leftovers lists the first children whose stop killed other processes. Each Cause names those
	// processes.
	Leftovers []Kill `cbor:"910,keyasint,omitempty" since:"9,optional"`
	// A purge counts the durable messages that it deleted, and those that still wait for the purged name.
	DeletedMessages int `cbor:"840,keyasint,omitempty" since:"7,optional"`
	WaitingMessages int `cbor:"841,keyasint,omitempty" since:"7,optional"`
	// Warnings name the removed supervisors whose keys the request has retained. The leader adds them to its reply.
	Warnings []string `cbor:"990,keyasint,omitempty" since:"8,optional"`
	// Unconfirmed may still serve routes by the rules from before the request. The leader adds them to its reply.
	Unconfirmed []sup.NodeName `cbor:"1740,keyasint,omitempty" since:"13,optional"`
}

// Kill is a child that was killed because a graceful stop did not end it.
type Kill struct {
	Key   sup.Key `cbor:"1,keyasint"`
	Cause string  `cbor:"2,keyasint"` // as in its child_stopped event
}

// Completion pairs a request's key with its outcome. A nil outcome means that the request had no
// effect and may be retried.
type Completion struct {
	Key     string
	Outcome *Outcome
}

// Applied describes the effects of one entry, for the leader and for watchers.
type Applied struct {
	Index     uint64
	Results   []Result       // one per command
	Changed   []sup.Key      // slots whose phase, node or need for placement changed, once each and in order
	Nodes     []sup.NodeName // nodes whose record changed, each once
	Completed []Completion   // requests completed by this entry, including those in Results
	LastEvent uint64         // id of the newest event after this entry
	Restored  bool           // no entry: the whole state was replaced by a snapshot; everything may have changed
	// AwaitsHeartbeat is set if a rollout is waiting for a node in the entry's Unresponsive.
	AwaitsHeartbeat bool
	// Recipients lists the keys whose next durable message may have changed.
	Recipients []sup.Key
}

// stale is the result of a command whose precondition does not hold; it changed nothing.
func stale() Result { return Result{Status: Stale} }

// done is the result of a request that has succeeded. n and id name what it concerned, and may be empty.
func done(n sup.Name, id sup.ChildID) Result {
	return Result{Status: OK, Outcome: &Outcome{Supervisor: n, Child: id}}
}

func refused(p *sup.Problem) Result { return Result{Status: Refused, Problem: p} }

// resultOf returns the result of a completed request.
func resultOf(o *Outcome) Result {
	if o.Problem != nil {
		return Result{Status: Refused, Outcome: o, Problem: o.Problem}
	}
	return Result{Status: OK, Outcome: o}
}

// Kept returns o with its reply bounded and its text made valid UTF-8. The proposer of a Delivered
// must call it, or the log could not be decoded.
func (o Outcome) Kept() Outcome {
	o.Claim = 0
	if len(o.Reply) > MaxReply {
		o.Reply, o.Unkept = nil, len(o.Reply)
	}
	if o.Problem != nil {
		p := *o.Problem
		p.Detail = KeptText(p.Detail)
		p.Errors = nil
		for _, e := range o.Problem.Errors {
			p.Errors = append(p.Errors, sup.FieldError{Location: KeptText(e.Location), Message: KeptText(e.Message)})
		}
		o.Problem = &p
	}
	return o
}

// KeptText makes text from a user's program safe for the log: valid UTF-8 of at most MaxDetail
// bytes.
func KeptText(text string) string { return truncate(strings.ToValidUTF8(text, "\uFFFD"), MaxDetail) }

// truncate cuts text to at most n bytes, at the start of a rune.
func truncate(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}
