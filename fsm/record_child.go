package fsm

import (
	"cmp"

	sup "github.com/supnode/supnode/supervisor"
)

// Child is a child's record. It is immutable: Apply replaces it with a modified copy.
type Child struct {
	Key sup.Key `cbor:"1,keyasint"`
	// Spec has its defaults filled in. With Options.ShareSpecs, it may lack its ID.
	Spec  *sup.ChildSpec `cbor:"2,keyasint"`
	Order uint64         `cbor:"3,keyasint"` // place in the start order (S6); rises within a supervisor
	// NotBefore is the earliest cluster time at which the slot may be placed (S20), or 0.
	NotBefore int64 `cbor:"6,keyasint,omitempty"`
	// Avoid lists nodes that the next placement excludes if another node is eligible (S18, S25).
	Avoid []sup.NodeName `cbor:"7,keyasint,omitempty"`

	// Set unless the slot is Unplaced:
	Node    sup.NodeName    `cbor:"8,keyasint,omitempty"`
	Session sup.Session     `cbor:"9,keyasint"`
	Inc     sup.Incarnation `cbor:"10,keyasint"`

	RestartCount uint64 `cbor:"11,keyasint,omitempty"` // all restarts, including planned ones (S22)
	// PlannedRestarts is the part of RestartCount that followed no failure of the child or its node.
	PlannedRestarts uint64 `cbor:"590,keyasint,omitempty" since:"5"`

	// LastNode is the node of the last successful start, if any.
	LastNode sup.NodeName `cbor:"13,keyasint,omitempty"`
	// PendingReason explains why no node is eligible for a slot that awaits placement (S19).
	PendingReason string `cbor:"15,keyasint,omitempty"`
	StartedAt     int64  `cbor:"16,keyasint,omitempty"` // wall time of the last init's return, Unix ns
	LastExit      *Exit  `cbor:"17,keyasint,omitempty"`
	// RevertedExit is the failure of a replacement after which the child was reverted and stayed down. LastExit
	// is then that of its restored spec, on which its dependents rely.
	RevertedExit *Exit `cbor:"1551,keyasint,omitempty" since:"12"`
	// Waiters are the requests that wait for this child to run or to be gone.
	Waiters []Waiter `cbor:"18,keyasint,omitempty"`
	// Seat orders the child among those that wait for a node, or among those on its node.
	Seat uint64 `cbor:"19,keyasint,omitempty"`
	// Toward is the node to which a Rebalance moves the child.
	Toward sup.NodeName `cbor:"40,keyasint,omitempty"`

	// Crashes counts the crashes since the backoff was last reset (S20). Since is the cluster time at
	// which the running incarnation started; version 1 records it only with a backoff.
	Crashes uint64 `cbor:"21,keyasint,omitempty"`
	Since   int64  `cbor:"22,keyasint,omitempty"`

	// Swap allows reverting the child while it has a Part.
	Swap *Swap `cbor:"70,keyasint,omitempty" since:"2"`
	// Own is one more than the number of args that do not come from the template, or 0 if the current
	// template determines that number.
	Own int `cbor:"71,keyasint,omitempty" since:"2"`

	// Suspect is set after the child has crashed its node, until it has run for a while (S46).
	Suspect *Suspect `cbor:"60,keyasint,omitempty" since:"2"`

	// Window is the child's own restart window, used with exceeded: wait if children are independent
	// (S15).
	Window *Window `cbor:"61,keyasint,omitempty" since:"2"`

	// PID is the main process of a running command.
	PID int `cbor:"62,keyasint,omitempty" since:"2"`

	// Kept is the child's checkpoint (S60); nil = none.
	Kept *Kept `cbor:"65,keyasint,omitempty" since:"2"`

	// Exchanged is the Seq of the incarnation's last checkpoint that sent or handled a durable message.
	// It is not part of Kept, which an operator can overwrite.
	Exchanged uint64 `cbor:"740,keyasint,omitempty" since:"6"`
	// InitRetry counts the consecutive failures of a key's init, and delays its next attempt.
	InitRetry *Retry `cbor:"741,keyasint,omitempty" since:"6"`

	// DisconnectedAt is the cluster time since which a keep slot's node has been down, or 0.
	DisconnectedAt int64 `cbor:"120,keyasint,omitempty" since:"3"`

	// Turn is held during a planned replacement, and Step while a rollout affects the child.
	Turn *Turn `cbor:"100,keyasint,omitempty" since:"3"`
	Step *Step `cbor:"101,keyasint,omitempty" since:"3"`

	// Schedule is set if the spec has a schedule.
	Schedule *ScheduleState `cbor:"170,keyasint,omitempty" since:"3"`

	// Readiness is the incarnation's latest report about ready.recheck.
	Readiness *Readiness `cbor:"240,keyasint,omitempty" since:"4"`

	// The one-byte fields are adjacent to avoid padding.

	Phase Phase `cbor:"4,keyasint"`
	// Wants is set while an Unplaced child waits for the leader to choose a node.
	Wants bool `cbor:"5,keyasint,omitempty"`
	// Why is the reason for the stop of a Stopping child. While the state is Held, an Unplaced child
	// can have it too, because its stop is not acknowledged before Released.
	Why Why `cbor:"12,keyasint,omitempty"`
	// Lost counts the node failures during the child's first start (S12).
	Lost uint8 `cbor:"14,keyasint,omitempty"`
	// Due is set while an Unplaced child waits for its siblings or dependencies (S10).
	Due bool `cbor:"20,keyasint,omitempty"`
	// Hanging is set if the incarnation should have exited but its code is still running (S14).
	Hanging bool `cbor:"50,keyasint,omitempty"`
	// Part is the child's role in the apply in progress, or 0.
	Part Part `cbor:"23,keyasint,omitempty"`
	// Ran marks a child as started although it has no LastNode: a supervisor that has run, or a child
	// whose first start was waived. Use Started to read it.
	Ran bool `cbor:"24,keyasint,omitempty"`
	// Halted is set on a child that stays stopped until it is started on request (S47).
	Halted bool `cbor:"63,keyasint,omitempty" since:"2"`
	// OnDemand marks a child that was created by key or has passivated. While Halted, it is passive.
	OnDemand bool `cbor:"150,keyasint,omitempty" since:"3"`
	// Now is set if a Stopping child is to be killed immediately (S48).
	Now bool `cbor:"64,keyasint,omitempty" since:"2"`
	// Final is set on a child of a stopping supervisor that will not return. Its checkpoints are
	// deleted with its record.
	Final bool `cbor:"80,keyasint,omitempty" since:"3"`
	// Probation is set on a child that a failed rollout left on its target version (S54).
	Probation bool `cbor:"102,keyasint,omitempty" since:"3"`
	// Proven is the StartedAt of the last incarnation that ran for reset_after, or else of the first.
	// A secret that was changed later may be the cause of a crash; see triesSecret.
	Proven int64 `cbor:"104,keyasint,omitempty" since:"5"`
	// Unmovable is set if no other node could start the command when a drain tried to move it.
	Unmovable bool `cbor:"103,keyasint,omitempty" since:"3"`
	// Stateful is set if the child has a named volume, and therefore the defaults of WithVolumeDefaults.
	Stateful bool `cbor:"600,keyasint,omitempty" since:"6"`
	// Keep is set if the incarnation was placed with on_disconnect: keep by default. The node learns the
	// setting only at the start, so the flag outlasts an upgrade or a change of the spec (K2).
	Keep bool `cbor:"601,keyasint,omitempty" since:"6"`
	// Undeclared is set on a dynamic child of a stopping sub-supervisor. Whether it returns is decided
	// once it has stopped, because it may yet save state.
	Undeclared bool `cbor:"840,keyasint,omitempty" since:"7"`
	// KeepsData is set on a child that is being removed without deleting the state at or below its path.
	KeepsData bool `cbor:"990,keyasint,omitempty" since:"8"`
	// Finished is set on a retained child that had exited for good.
	Finished bool `cbor:"841,keyasint,omitempty" since:"7"`
	// Returned is set on a dynamic child that has returned, until a start_child repeats it.
	Returned bool `cbor:"842,keyasint,omitempty" since:"7"`
	// Recovering is set from a child's return or rollback until it runs (otp_recovery.go).
	Recovering bool `cbor:"843,keyasint,omitempty" since:"7"`
	// Fenced is set if an operator has replaced the checkpoint, so that the incarnation may save nothing more.
	Fenced bool `cbor:"1540,keyasint,omitempty" since:"12"`
	// Woken is set from the activation of a passive child until it runs. Only such a child rests (restKey).
	Woken bool `cbor:"1541,keyasint,omitempty" since:"12"`
	// NewArgs is set on a key that has taken arguments, until it runs with them (otp_key_arguments.go).
	NewArgs bool `cbor:"1542,keyasint,omitempty" since:"12"`
	// Parked is set on a child that is down until an apply either removes it or fails (rollout_parking.go).
	Parked Parking `cbor:"1550,keyasint,omitempty" since:"12"`

	noted bool   // this copy is listed in Applied.Changed
	rev   uint64 // the transaction that made this copy and may still modify it
}

// Window holds the cluster times of the restarts that count towards the restart intensity, in ascending
// order. The last may be in the future.
type Window struct {
	Stamps []int64 `cbor:"1,keyasint"`
}

// Readiness is the result of repeating a command's readiness probe. It is immutable.
type Readiness struct {
	Seq     uint64 `cbor:"1,keyasint"`
	Unready string `cbor:"2,keyasint,omitempty"` // the last failure, or empty if the probe passes
	// Start is set instead of Unready by a report from before the command was ready.
	Start *StartProgress `cbor:"3,keyasint,omitempty" since:"7"`
}

// StartProgress is a node's report about a command that is still starting. It is immutable.
type StartProgress struct {
	Elapsed   sup.Duration `cbor:"1,keyasint"`
	Left      sup.Duration `cbor:"2,keyasint"`
	Port      int          `cbor:"3,keyasint,omitempty"` // set if the start waits only for the port of its route
	LastProbe string       `cbor:"4,keyasint,omitempty"` // at most MaxDetail bytes; it may quote a program
}

// Unready reports whether the child is running but fails ready.recheck.
func (c *Child) Unready() bool {
	return c.Phase == Running && c.Readiness != nil && c.Readiness.Unready != ""
}

// Exit is how the last incarnation of a child ended.
type Exit struct {
	Reason sup.ExitReason `cbor:"1,keyasint"`
	Detail string         `cbor:"2,keyasint,omitempty"`
	At     int64          `cbor:"3,keyasint"`                     // wall time, Unix ns
	Output string         `cbor:"4,keyasint,omitempty" since:"2"` // a command's last output
	// BeforeChange is set if the child's spec has changed since this exit.
	BeforeChange bool `cbor:"5,keyasint,omitempty" since:"2"`
	// Cause and ExitStatus are those of the Report, if it had a Cause.
	Cause      string `cbor:"541,keyasint,omitempty" since:"5"`
	ExitStatus int    `cbor:"543,keyasint,omitempty" since:"5"`
	// RolledBack marks an error that rollouts do not treat as a crash.
	RolledBack bool `cbor:"840,keyasint,omitempty" since:"7"`
	// LongestRun is the longest that the child has run with the spec of this exit, or 0 if that is unknown.
	LongestRun sup.Duration `cbor:"980,keyasint,omitempty" since:"8"`
	// Leftovers is that of the Report.
	Leftovers string `cbor:"910,keyasint,omitempty" since:"9"`
	// Undecodable marks an exit after which the child waits for a program that can decode its arguments.
	Undecodable bool `cbor:"1040,keyasint,omitempty" since:"10"`
}

// Waiter is a request that waits for a child.
type Waiter struct {
	Key  string `cbor:"1,keyasint"`
	Gone bool   `cbor:"2,keyasint,omitempty"` // it waits for the child's stop or removal, rather than its start
}

// Started reports whether the child's first start is over: an init has returned, or none is required
// any more. A failed first start fails its request and removes the child, but later ones are retried.
func (c *Child) Started() bool { return c.LastNode != "" || c.Ran }

// waiveFirstStart makes the editable child c count as Started although it may never have run, so that
// a failure to start does not remove it.
func (c *Child) waiveFirstStart() { c.Ran = true }

// setOwnArgCount records how many of the args of the editable child c do not come from its template.
// The count remains valid if the template changes.
func (c *Child) setOwnArgCount(n int) { c.Own = n + 1 }

// ownArgCount returns the count that setOwnArgCount has recorded, if any.
func (c *Child) ownArgCount() (n int, recorded bool) { return c.Own - 1, c.Own > 0 }

// hasRecordedArgs reports whether setOwnArgCount has recorded any args.
func (c *Child) hasRecordedArgs() bool {
	n, _ := c.ownArgCount()
	return n > 0
}

// isNewMember reports whether c belongs to a per-node set and has never run. It may count as Started.
func (c *Child) isNewMember() bool { return c.Spec.PerNode && c.LastNode == "" }

// IsSupervisor reports whether the child is the nested supervisor Key.Supervisor/Key.Child. Such a
// child has no node. It is Placed while its children start, and Stopping until they have all
// stopped.
func (c *Child) IsSupervisor() bool { return c.Spec.Supervisor != nil }

// ShutdownTimeout is how long the child may take to stop (S14).
func (c *Child) ShutdownTimeout() sup.Duration {
	if c.IsSupervisor() {
		return sup.Infinity
	}
	if c.Stateful {
		return *c.Spec.WithVolumeDefaults().ShutdownTimeout
	}
	if c.Spec.ShutdownTimeout == nil {
		return sup.DefaultShutdownTimeout
	}
	return *c.Spec.Resolved().ShutdownTimeout
}

// StopTimeout returns the time allowed for the stop in progress.
func (c *Child) StopTimeout() sup.Duration {
	if c.Now {
		return 0
	}
	return c.ShutdownTimeout()
}

// InitTimeout is the child's init_timeout (S14a), from which State.StartLimits derives the limits of a start.
func (c *Child) InitTimeout() sup.Duration {
	if c.Stateful {
		return *c.Spec.WithVolumeDefaults().InitTimeout
	}
	if c.Spec.InitTimeout == nil {
		return sup.DefaultInitTimeout
	}
	return *c.Spec.Resolved().InitTimeout
}

// Status is the child's status at cluster time now.
func (c *Child) Status(now int64) sup.Status {
	switch {
	case c.Disconnected():
		return sup.StatusDisconnected
	case c.Phase == Running:
		return sup.StatusRunning
	case c.Phase == Stopping || c.Why != whyNone:
		return sup.StatusStopping
	case c.Schedule != nil && c.isDown() && !c.Halted:
		return sup.StatusIdle
	case c.passive():
		return sup.StatusPassive
	case c.staysDown():
		if c.Halted || c.Parked == parkedRunning {
			return sup.StatusStopped
		}
		return sup.StatusExited
	case c.Wants && c.NotBefore > now:
		return sup.StatusBackoff
	case c.Wants && c.PendingReason != "":
		return sup.StatusPending
	case c.Started() && c.Schedule == nil && !c.isNewMember():
		return sup.StatusRestarting
	}
	return sup.StatusStarting
}

// hasUndecodableArgs reports whether the child last exited because no node could decode its current arguments.
func (c *Child) hasUndecodableArgs() bool {
	return c.LastExit != nil && c.LastExit.Undecodable && !c.LastExit.BeforeChange
}

// Kept is the checkpoint of a child. It is immutable.
type Kept struct {
	Inc   sup.Incarnation `cbor:"1,keyasint"`
	Seq   uint64          `cbor:"2,keyasint,omitempty"`
	State []byte          `cbor:"3,keyasint"`
	// Alarms is nil if there are none. NoState is set if only alarms were ever saved.
	Alarms  *Alarms `cbor:"250,keyasint,omitempty" since:"4"`
	NoState bool    `cbor:"251,keyasint,omitempty" since:"4"`
	// Crashing exempts a crash of Inc from the restart intensity.
	Crashing bool `cbor:"252,keyasint,omitempty" since:"5"`
	// Tentative is set if a first start has created the checkpoint. It is deleted if that start fails.
	Tentative bool `cbor:"1540,keyasint,omitempty" since:"12"`
}

// isState reports whether k has a state or an alarm. k may be nil.
func (k *Kept) isState() bool { return k != nil && (!k.NoState || k.Alarms != nil) }

// settled returns k without the mark Tentative. k may be nil.
func (k *Kept) settled() *Kept {
	if k != nil && k.Tentative {
		k = new(*k)
		k.Tentative = false
	}
	return k
}

// size returns the bytes that count towards the supervisor's quota.
func (k *Kept) size() int {
	if k == nil {
		return 0
	}
	return len(k.State) + len(k.Alarms.Bytes())
}

// supersedes reports whether k was saved by inc after its write number seq. k may be nil.
func (k *Kept) supersedes(inc sup.Incarnation, seq uint64) bool {
	return k != nil && k.Inc == inc && k.Seq > seq
}

// Suspect records that a child crashed its node's process (S46).
type Suspect struct {
	Ends uint64          `cbor:"1,keyasint"` // consecutive node crashes
	Inc  sup.Incarnation `cbor:"2,keyasint"` // the incarnation that caused the last crash
}

// Disconnected reports whether the child holds its slot on a node that is down.
func (c *Child) Disconnected() bool { return c.DisconnectedAt != 0 }

// ReplaceAt returns the cluster time from which a child may be abandoned, if there is one.
func (c *Child) ReplaceAt() (at int64, ok bool) {
	if !c.Disconnected() || c.Spec.ReplaceAfter == nil {
		return 0, false
	}
	return c.DisconnectedAt + int64(*c.Spec.ReplaceAfter), true
}

// SurvivesDisconnect reports whether the child's incarnation keeps running without a lease.
func (c *Child) SurvivesDisconnect() bool { return c.Keep || c.Spec.SurvivesDisconnect() }

// keepsByDefault reports whether the next incarnation of a child of rec gets Keep.
func (c *Child) keepsByDefault(rec *Supervisor) bool {
	return c.Stateful && c.Spec.OnDisconnect == "" && c.Spec.WithVolumeDefaults().OnDisconnect == sup.DisconnectKeep &&
		rec.Spec.KeepConflict(rec.Name.Depth()) == ""
}

// passive reports whether the child is stopped until its next message.
func (c *Child) passive() bool {
	return c.OnDemand && c.Halted && c.Why == whyNone && c.Part == partNone
}

func (c *Child) isActor() bool { return !c.IsSupervisor() && c.Spec.Behavior != sup.ExecBehavior }

// isDown reports whether a child has exited or was stopped, and is not going to start by itself.
func (c *Child) isDown() bool { return c.Phase == Unplaced && !c.Wants && !c.Due && c.Why == whyNone }

// staysDown reports whether a child is down, and no apply is about to start its replacement.
func (c *Child) staysDown() bool { return c.isDown() && c.Part != partReplaced }

// awaitsStart reports whether a child is queued to start: it waits for a node, siblings or dependencies.
func (c *Child) awaitsStart() bool { return c.Wants || c.Due }

// isPlaceableAt reports whether a child waits for a node, and its backoff is over at cluster time now.
func (c *Child) isPlaceableAt(now int64) bool { return c.Wants && c.NotBefore <= now }

// isActive reports whether a child holds its slot and has not been asked to stop.
func (c *Child) isActive() bool { return c.Phase == Placed || c.Phase == Running }

// isReady reports whether a child runs and does not fail ready.recheck.
func (c *Child) isReady() bool { return c.Phase == Running && !c.Unready() }

// runsAs reports whether inc is the child's incarnation and is running. c may be nil.
func (c *Child) runsAs(inc sup.Incarnation) bool {
	return c != nil && c.Phase == Running && c.Inc == inc
}

// stopsWithoutRestart reports whether a child is being terminated, or is to stay stopped (S47).
func (c *Child) stopsWithoutRestart() bool { return c.Why == WhyTerminate || c.Why == WhyHalt }

// stopsToRestart reports whether a child is being stopped in order to start again.
func (c *Child) stopsToRestart() bool {
	switch c.Why {
	case whyRestart, WhyMove, whyGroup:
		return true
	case whyChange:
		return c.Part != partGone
	}
	return false
}

// hasCompleted reports whether a child is down because it exited normally, or is a sub-supervisor
// that has stopped by itself.
func (c *Child) hasCompleted() bool {
	exited := c.isDown() && !c.Halted && c.LastExit != nil
	return exited && (c.LastExit.Reason == sup.ExitNormal || c.IsSupervisor())
}

// hasFinished reports whether a child has exited and its restart policy leaves it down.
func (c *Child) hasFinished() bool {
	if !c.isDown() || c.Halted || c.Schedule != nil || c.LastExit == nil {
		return false
	}
	return c.Spec.Restart.OnExit(c.LastExit.Reason) == sup.StayDown || c.outOfRetries()
}

// isRetainable reports whether a child can return after a stop of its supervisor.
func (c *Child) isRetainable() bool {
	return !c.Final && c.Why != WhyTerminate && c.Spec.Restart != sup.Temporary
}

// returnFlags are the fields of a retained child that its next record takes over.
type returnFlags struct {
	Own      int  `cbor:"1,keyasint,omitempty"`
	OnDemand bool `cbor:"2,keyasint,omitempty"`
	Halted   bool `cbor:"3,keyasint,omitempty"`
	Dynamic  bool `cbor:"4,keyasint,omitempty"` // no manifest declares the child
}

func (c *Child) returnFlags() returnFlags {
	return returnFlags{Own: c.Own, OnDemand: c.OnDemand, Halted: c.Halted}
}

// isListed reports whether c is part of the current manifest of its supervisor, which exports show and
// with which applies are compared.
func (c *Child) isListed() bool {
	return c.Why != WhyTerminate && !c.Spec.OneOff && c.Parked == notParked
}

// stoppedByApply reports whether the current apply stops the child.
func (c *Child) stoppedByApply() bool { return c.Part == partGone || c.Part == partReplaced }

func (c *Child) rolledBackLast() bool { return c.LastExit != nil && c.LastExit.RolledBack }

// crashedLast reports whether the child's last exit, under any spec, was a kill or an error other than a
// rollback of its state.
func (c *Child) crashedLast() bool {
	return c.LastExit != nil && !c.rolledBackLast() && (c.LastExit.Reason == sup.ExitError || c.LastExit.Reason == sup.ExitKilled)
}

// lastExitFailed reports whether the child's last exit, under its current spec, was an error or the normal
// exit of a permanent child. Unlike crashedLast, it includes a rollback and excludes a kill.
func (c *Child) lastExitFailed() bool {
	e := c.LastExit
	if e == nil || e.BeforeChange {
		return false
	}
	quitUnexpectedly := e.Reason == sup.ExitNormal && c.Spec.Restart == sup.Permanent
	return e.Reason == sup.ExitError || quitUnexpectedly
}

func byStartOrder(a, b *Child) int { return cmp.Compare(a.Order, b.Order) }

// describeLoss converts the stored reason of a node loss into a message.
func describeLoss(detail string) string {
	switch detail {
	case whyReregistered:
		return "its node restarted or its lease expired"
	case whyLeft:
		return "its node left"
	case whyNewGeneration:
		return "the cluster was restored, which restarts all children"
	}
	return detail
}

// Reasons for which Apply itself ends a session. They are stored in the state and must not change.
const (
	whyReregistered  = "registered anew"
	whyLeft          = "left"
	whyNewGeneration = "new cluster generation"
)

// defaultBackoff is a copy that the program cannot modify, since all replicas must agree on it.
var defaultBackoff = sup.DefaultBackoff

// backoff returns the child's backoff, or the default that rollouts impose (S54).
func (c *Child) backoff() *sup.Backoff { return cmp.Or(c.Spec.Backoff, &defaultBackoff) }

// outOfRetries reports whether max_retries keeps the child down after a crash.
func (c *Child) outOfRetries() bool {
	return c.Spec.MaxRetries != nil && c.Crashes >= uint64(*c.Spec.MaxRetries)
}
