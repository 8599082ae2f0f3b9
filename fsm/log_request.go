package fsm

import sup "github.com/supnode/supnode/supervisor"

// Checkpoint saves state for a child's next incarnation, wherever it starts (S60).
type Checkpoint struct {
	Key sup.Key `cbor:"1,keyasint"`
	// Inc is the saving incarnation and Seq its sequence number. A write superseded by a later one,
	// or by a newer incarnation, is stale. A zero Inc is an unconditional write by a client.
	Inc   sup.Incarnation `cbor:"2,keyasint"`
	Seq   uint64          `cbor:"3,keyasint,omitempty"`
	State []byte          `cbor:"4,keyasint,omitempty"`
	// Forget deletes the checkpoint, including its alarms.
	Forget bool `cbor:"5,keyasint,omitempty"`
	// Alarms replaces the child's alarms unless it is nil. OnlyAlarms leaves the saved state unchanged.
	Alarms     *Alarms `json:"alarms" cbor:"250,keyasint,omitempty" since:"4"`
	OnlyAlarms bool    `json:"only_alarms" cbor:"251,keyasint,omitempty" since:"4"`
	// Crashing announces that the incarnation crashes on a message whose retries are already paced.
	Crashing bool `cbor:"252,keyasint,omitempty" since:"5,optional"`
	// Delete terminates the incarnation's child instead of saving anything.
	Delete bool `json:"deleting an actor" cbor:"253,keyasint,omitempty" since:"5"`
	// IfAlarms makes a client's write stale unless the child has no incarnation and has these encoded alarms.
	IfAlarms []byte `json:"canceling an alarm" cbor:"254,keyasint,omitempty" since:"5"`
	// Sends queues durable messages from the child, and Handled gives the result of a message that the
	// child has received.
	Sends   []Send   `json:"durable messages" cbor:"740,keyasint,omitempty" since:"6"`
	Handled *Handled `cbor:"741,keyasint,omitempty" since:"6"`
	// Cancel makes a client's write delete the child's undelivered message of this name instead.
	Cancel string `cbor:"742,keyasint,omitempty" since:"6"`
}

// Send is a new durable message.
type Send struct {
	Name   string  `cbor:"1,keyasint"` // unique for its sender
	To     sup.Key `cbor:"2,keyasint"`
	Create bool    `cbor:"3,keyasint,omitempty"` // a missing recipient is created from its supervisor's template
	Data   []byte  `cbor:"4,keyasint"`           // encoded by package actor
}

// Handled removes a durable message or, if Error is set, postpones it.
type Handled struct {
	From  sup.Key `cbor:"1,keyasint"`
	Name  string  `cbor:"2,keyasint"`
	Error string  `cbor:"3,keyasint,omitempty"`
}

// CarryOn continues work that did not fit into earlier entries: freeing lost slots, then adding
// initial children.
type CarryOn struct{}

// ReleaseNode is an operator's assertion that no commands are running on a down node. It frees the
// node's disconnected slots and forgets its orphans.
type ReleaseNode struct {
	Node sup.NodeName `cbor:"1,keyasint"`
}

// Named is a global name and the child that holds it.
type Named struct {
	Name string  `cbor:"1,keyasint"`
	Key  sup.Key `cbor:"2,keyasint"`
}

// SetName registers a free name for a child, or unregisters the name if Key is zero.
type SetName struct {
	Name string  `cbor:"1,keyasint"`
	Key  sup.Key `cbor:"2,keyasint"`
}

// Activate starts a passive child, and completes when the child is running.
type Activate struct {
	Key sup.Key `cbor:"1,keyasint"`
	// Create adds a missing child from the supervisor's template, with Args appended.
	Create bool     `cbor:"2,keyasint,omitempty"`
	Args   [][]byte `cbor:"3,keyasint,omitempty"`
}

// Passivate gracefully stops an idle incarnation. It has no effect if the incarnation is not
// running or its supervisor is busy.
type Passivate struct {
	Key sup.Key         `cbor:"1,keyasint"`
	Inc sup.Incarnation `cbor:"2,keyasint"`
}

// Abandon frees a disconnected slot whose replace_after has expired and records its incarnation as
// an orphan (K8). It is stale unless the slot is Stopping or another node can take the child.
type Abandon struct {
	Key sup.Key         `cbor:"1,keyasint"`
	Inc sup.Incarnation `cbor:"2,keyasint"`
}

// ResumeSupervisor starts a stopped top-level supervisor with the children and checkpoints that it
// had when it stopped.
type ResumeSupervisor struct {
	Name sup.Name `cbor:"1,keyasint"`
}

// PurgeSupervisor deletes a stopped top-level supervisor with its checkpoints and manifest history.
type PurgeSupervisor struct {
	Name sup.Name `cbor:"1,keyasint"`
}

// Rollback applies a retained revision of a supervisor's manifest. Apply looks the revision up, so a
// retry gets the first outcome even if the rollback has pushed that revision out of the history.
type Rollback struct {
	Name     sup.Name `cbor:"1,keyasint"`
	Revision uint64   `cbor:"2,keyasint"`
	IfMatch  string   `cbor:"3,keyasint,omitempty"`                          // as in ApplyManifest
	Force    bool     `json:"force" cbor:"221,keyasint,omitempty" since:"4"` // as in ApplyManifest
	// AllowDataLoss and Listening are as in ApplyManifest.
	AllowDataLoss bool  `json:"allow_data_loss" cbor:"601,keyasint,omitempty" since:"6,optional"`
	Listening     []int `cbor:"1550,keyasint,omitempty" since:"12,optional"`
}

// CancelRollout ends a supervisor's running rollout and reverts its unfinished turns (S55).
type CancelRollout struct {
	Supervisor sup.Name `cbor:"1,keyasint"`
	// Request restricts the cancellation to the restart with this idempotency key, which may
	// still be queued.
	Request string `cbor:"2,keyasint,omitempty"`
	// StopJobs also reverts the jobs that the rollout has started, which are otherwise left to finish.
	StopJobs bool `json:"stop_jobs" cbor:"910,keyasint,omitempty" since:"9"`
	// Rollout, if set, restricts the cancellation to the rollout with this ID.
	Rollout uint64 `cbor:"1690,keyasint,omitempty" since:"13,optional"`
}

// RollingRestart restarts a supervisor's children in turns, with their current specs.
type RollingRestart struct {
	Supervisor sup.Name `cbor:"1,keyasint"`
	// Set limits the restart to one replica set.
	Set sup.ChildID `cbor:"2,keyasint,omitempty"`
	// Healthy raises every child's min_healthy_time for this restart.
	Healthy sup.Duration `cbor:"3,keyasint,omitempty"`
	// Secret limits the restart to the users of a secret.
	Secret string `json:"secret" cbor:"210,keyasint,omitempty" since:"4"`
	Force  bool   `json:"force" cbor:"221,keyasint,omitempty" since:"4"` // as in ApplyManifest
}

// Scale asks for a new count of a replica set. The leader turns it into a conditional apply before
// it is proposed, which keeps manifest validation out of Apply.
type Scale struct {
	Set   sup.Key `cbor:"1,keyasint"`
	Count int     `cbor:"2,keyasint"`
	Force bool    `json:"force" cbor:"221,keyasint,omitempty" since:"4"` // as in ApplyManifest
}

// AdvanceSchedule moves a schedule's cursor and may begin a run. It is stale unless the schedule is
// still at Revision and Due lies between the old cursor and the new one (T2).
type AdvanceSchedule struct {
	Key      sup.Key `cbor:"1,keyasint"`
	Revision uint64  `cbor:"2,keyasint"`
	Cursor   Cursor  `cbor:"3,keyasint"`
	Due      int64   `cbor:"4,keyasint,omitempty"` // the time to run, if any
	Missed   int64   `cbor:"5,keyasint,omitempty"` // the first time that the cursor passes without a run
}

// ControlSchedule is an operator's action on a schedule.
type ControlSchedule struct {
	Key    sup.Key            `cbor:"1,keyasint"`
	Action sup.ScheduleAction `cbor:"2,keyasint"`
}

// ExpireRun stops a child's active run. It is stale unless the run's deadline or WaitLimit
// has passed.
type ExpireRun struct {
	Key sup.Key `cbor:"1,keyasint"`
}

// ShutdownCluster makes every live node leave in one step, so that no child is moved. The leader
// then stops the children in place. A node takes part again when its process is restarted.
type ShutdownCluster struct{}

// Stage uploads part of a large manifest. It is stale unless exactly After children are staged
// under the request's key.
type Stage struct {
	After    int             `cbor:"1,keyasint,omitempty"`
	Of       int             `cbor:"4,keyasint,omitempty"` // expected total, used only as a capacity hint
	Children []sup.ChildSpec `cbor:"2,keyasint"`           // in manifest order; nested supervisors are flattened
	// Levels gives each child's depth. A child belongs to the nearest preceding one of the level
	// above. If it is empty, all are at level 0.
	Levels []byte `cbor:"3,keyasint,omitempty"`
}
