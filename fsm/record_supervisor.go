package fsm

import (
	"cmp"

	sup "github.com/supnode/supnode/supervisor"
)

// Supervisor is a supervisor's record without its children. Records are immutable: a change makes a new one.
type Supervisor struct {
	Name sup.Name `cbor:"1,keyasint"`
	// Spec is its manifest with defaults filled in, without Children: those are the child records.
	Spec      *sup.Spec    `cbor:"2,keyasint"`
	Created   uint64       `cbor:"3,keyasint"` // index of the entry that created it
	Home      sup.NodeName `cbor:"4,keyasint,omitempty"`
	Cursor    sup.NodeName `cbor:"5,keyasint,omitempty"` // the node that round_robin chose last (S29)
	Status    sup.Status   `cbor:"6,keyasint"`           // starting | running | stopping | stopped
	Reason    string       `cbor:"7,keyasint,omitempty"` // why it is stopping or has stopped
	StartedAt int64        `cbor:"8,keyasint,omitempty"` // wall time at which its start completed, or else began, Unix ns
	// Op is the one operation in progress; nil = none (protocol.md, Operations and their queue).
	Op *Op `cbor:"9,keyasint,omitempty"`
	// Queue holds the requests that wait for Op to end, in order; at most maxQueue. See otp_queue.go.
	Queue []Queued `cbor:"10,keyasint,omitempty"`
	// Stamps are the cluster times of the counted restarts that may still be within the window, ascending (S15).
	Stamps              []int64 `cbor:"11,keyasint,omitempty"`
	TotalRestarts       uint64  `cbor:"12,keyasint,omitempty"`
	NodeFailureRestarts uint64  `cbor:"13,keyasint,omitempty"`
	NextOrder           uint64  `cbor:"14,keyasint"`           // the highest Order so far; the next child gets one more (S6)
	Stopped             uint64  `cbor:"15,keyasint,omitempty"` // position in the order of stopped supervisors (S37)
	Once                bool    `cbor:"16,keyasint,omitempty"` // it comes from a config file and is never created again
	Exceeded            bool    `cbor:"17,keyasint,omitempty"` // stopped by its restart intensity (S45) or the step limit
	// Ended holds the last MaxEnded removed children, in order of removal.
	Ended []*Child `cbor:"18,keyasint,omitempty" since:"2"`
	// Rollout is the current or most recent rollout.
	Rollout *Rollout `cbor:"100,keyasint,omitempty" since:"3"`
	// Partial makes an apply compare the children of a sub-supervisor, not only its spec. It is set
	// from the start of a nested apply until one succeeds.
	Partial bool `cbor:"101,keyasint,omitempty" since:"3"`
	// Mixed is set from the failure of an apply that has changed children until another succeeds.
	// From cluster version 5 on it is never set; see mixedVersions.
	Mixed bool `cbor:"220,keyasint,omitempty" since:"4"`
	// Unsynced is set while the members of per-node sets may not match the nodes.
	Unsynced bool `cbor:"240,keyasint,omitempty" since:"4"`

	rev uint64 // the transaction that made this copy and may still modify it
}

// OpKind names an operation of a supervisor.
type OpKind uint8

// The operations of a supervisor.
const (
	opStarting   OpKind = 1 // its initial children start (S12)
	OpGroup      OpKind = 2 // an ordered group restart or manual start (S8–S11)
	opStopping   OpKind = 3 // its children stop in reverse start order (S13)
	opApplying   OpKind = 4 // a manifest is being applied
	opRestarting OpKind = 5 // its children restart in turns
)

// Op is the operation in progress of a supervisor. It is immutable.
type Op struct {
	Kind OpKind `cbor:"1,keyasint"`
	// Cursor is the Order of the child whose stop the operation waits for. Later children have
	// stopped.
	Cursor uint64 `cbor:"2,keyasint,omitempty"`
	// Left counts the children whose start an opStarting or opApplying still awaits.
	Left int `cbor:"3,keyasint,omitempty"`
	// Starters are the requests that wait for the start. In an opStopping they fail with Problem when
	// the stop ends.
	Starters []string     `cbor:"4,keyasint,omitempty"`
	Problem  *sup.Problem `cbor:"5,keyasint,omitempty"`
	// Waiters lists the requests that complete with the stop, the apply or the rolling restart.
	Waiters []string `cbor:"6,keyasint,omitempty"`
	// Remove is set if the stop undoes a failed start, which leaves no record (S12).
	Remove bool `cbor:"7,keyasint,omitempty"`
	// Down is the Order from which a restarting group is being stopped, or 0.
	Down uint64 `cbor:"8,keyasint,omitempty"`

	// Next is the manifest of an opApplying until it is adopted. Changes is the plan of an apply,
	// including one that starts the supervisor. Missed counts the children that failed to start;
	// Problem is the first failure.
	Next    *sup.Spec    `cbor:"9,keyasint,omitempty"`
	Changes []sup.Change `cbor:"10,keyasint,omitempty"`
	Missed  int          `cbor:"11,keyasint,omitempty"`

	// NotBefore is the earliest cluster time at which a stopped group may start (S15).
	NotBefore int64 `cbor:"12,keyasint,omitempty" since:"2"`
	// Now is set if an opStopping kills all children immediately (S48).
	Now bool `cbor:"13,keyasint,omitempty" since:"2"`

	// Singly is set if an opApplying is a rolling update, and Early if it has stopped at a failure.
	Singly bool `cbor:"20,keyasint,omitempty" since:"2"`
	Early  bool `cbor:"21,keyasint,omitempty" since:"2"`
	// Rest are the initial children of an opStarting that CarryOn has yet to add.
	Rest []sup.ChildSpec `cbor:"22,keyasint,omitempty" since:"2"`
	// Returning describes the last initial children, which the supervisor had before it stopped. It is
	// kept until Rest is empty.
	Returning []returnFlags `cbor:"840,keyasint,omitempty" since:"7"`
	// Scaled is ApplyManifest.Scaled.
	Scaled *sup.Key `cbor:"220,keyasint,omitempty" since:"4"`

	// Unpaired has the manifest IDs of the new children that may take over the work of removed ones, although they
	// are not their heirs. Undoing is set once a failed apply removes them again.
	Unpaired  []sup.ChildID `cbor:"1550,keyasint,omitempty" since:"12"`
	Undoing   bool          `cbor:"1551,keyasint,omitempty" since:"12"`
	Handovers []Handover    `cbor:"1552,keyasint,omitempty" since:"12"`
	// Listening is ApplyManifest.Listening. Only a top-level supervisor has it.
	Listening []int `cbor:"1553,keyasint,omitempty" since:"12"`
	// Hastened has the children that start or take their turn at once, because the last copy of a service waits for them.
	Hastened    []sup.ChildID `cbor:"1690,keyasint,omitempty" since:"13"`
	Relocations []Relocation  `cbor:"1691,keyasint,omitempty" since:"13"`
	// GroupRestarts counts how often a failure has restarted the group during the operation, up to maxGroupRestarts.
	GroupRestarts int `cbor:"1692,keyasint,omitempty" since:"13"`
}

// maxGroupRestarts is the number of restarts after which a group is not expected to finish its start (S11a).
const maxGroupRestarts = 10

// isLooping reports whether the group of a supervisor keeps restarting before all its children have started.
func (rec *Supervisor) isLooping() bool {
	return rec.Op != nil && rec.Op.GroupRestarts == maxGroupRestarts
}

// addFailure counts a child that failed to start. The first problem is the one that is reported.
func (op *Op) addFailure(p *sup.Problem) { op.Missed, op.Problem = op.Missed+1, cmp.Or(op.Problem, p) }

// reordersSteps reports whether anything but dependencies makes the steps and starts of an apply leave the start order.
func (op *Op) reordersSteps() bool { return len(op.Unpaired)+len(op.Hastened)+len(op.Relocations) > 0 }

// Queued is a request that waits for the operation in progress. Exactly one command is set.
type Queued struct {
	Key          string        `cbor:"1,keyasint,omitempty"` // the request's key
	StartChild   *StartChild   `cbor:"2,keyasint,omitempty"`
	RestartChild *RestartChild `cbor:"3,keyasint,omitempty"`
	// ApplyManifest targets a supervisor that existed when the request was queued.
	ApplyManifest *ApplyManifest `cbor:"4,keyasint,omitempty"`
	// StopChild targets a child that an apply is stopping.
	StopChild      *StopChild      `cbor:"5,keyasint,omitempty" since:"2"`
	RollingRestart *RollingRestart `cbor:"100,keyasint,omitempty" since:"3"`
	By             string          `cbor:"590,keyasint,omitempty" since:"5"` // who requested the apply
}

func (rec *Supervisor) starting() bool { return rec.Op != nil && rec.Op.Kind == opStarting }
func (rec *Supervisor) stopping() bool { return rec.Op != nil && rec.Op.Kind == opStopping }
func (rec *Supervisor) applying() bool { return rec.Op != nil && rec.Op.Kind == opApplying }

// stopsGroup reports whether the children of a restarting group are being stopped.
func (rec *Supervisor) stopsGroup() bool { return rec.Op != nil && rec.Op.Down != 0 }

// intensity is the supervisor's restart intensity (S15).
func (rec *Supervisor) intensity() sup.Intensity {
	if rec.Spec.Intensity == nil {
		return sup.DefaultIntensity
	}
	return *rec.Spec.Intensity
}

// selector is the supervisor's own selector.
func (rec *Supervisor) selector() sup.Selector {
	if sel := rec.governingSpec().Selector; sel != nil {
		return *sel
	}
	return *sup.LocalFirst
}

// governingSpec returns the manifest whose selector and template apply to the children that start now.
// During a rolling update that is the new manifest, although rec.Spec is still the old one.
func (rec *Supervisor) governingSpec() *sup.Spec {
	if rec.applying() && rec.Op.Singly && rec.Op.Next != nil {
		return rec.Op.Next
	}
	return rec.Spec
}

// restarting reports whether a rolling restart is in progress. The restart of a group is an OpGroup
// instead.
func (rec *Supervisor) restarting() bool { return rec.Op != nil && rec.Op.Kind == opRestarting }

// queuesWithoutOperation is true only while an apply waits for the start of an added child (S55a).
func (rec *Supervisor) queuesWithoutOperation() bool { return rec.Op == nil && len(rec.Queue) > 0 }

// hasUnaddedChildren reports whether a starting supervisor has initial children left to add.
func (rec *Supervisor) hasUnaddedChildren() bool { return rec.starting() && len(rec.Op.Rest) > 0 }

// hasTemplate reports whether the strategy is simple_one_for_one, whose children are made from a template
// (S34).
func (rec *Supervisor) hasTemplate() bool { return rec.Spec.Strategy == sup.SimpleOneForOne }

// isKey reports whether the child id is made from the template, and its caller chose the ID.
func (rec *Supervisor) isKey(id sup.ChildID) bool { return rec.hasTemplate() && !id.IsGenerated() }

// isGenerated reports whether the child id is made from the template, and is not a key.
func (rec *Supervisor) isGenerated(id sup.ChildID) bool { return rec.hasTemplate() && id.IsGenerated() }

// hasOwnArgs reports whether the template child c adds args to those of its template.
func (rec *Supervisor) hasOwnArgs(c *Child) bool {
	if own, recorded := c.ownArgCount(); recorded {
		return own > 0
	}
	return len(c.Spec.Args) > len(rec.Spec.ChildTemplate.Args)
}

// stopsTogether reports whether its children are all asked to stop at once (S13), or all killed (S48).
func (rec *Supervisor) stopsTogether() bool {
	return rec.hasTemplate() || rec.Spec.StopOrder == sup.StopTogether || rec.stopping() && rec.Op.Now
}

// nextTemplateChild returns the spec of the next child made from the template. The number in its ID is its
// Order, so the supervisor never reuses an ID.
func (rec *Supervisor) nextTemplateChild(args [][]byte) sup.ChildSpec {
	return rec.Spec.ChildTemplate.Make(sup.NthChild(rec.NextOrder+1), args)
}

// failedStart is what remains of an apply whose start was undone (S12). It is immutable.
type failedStart struct {
	Name     sup.Name      `cbor:"1,keyasint"`
	At       int64         `cbor:"2,keyasint"`           // wall time, Unix ns
	Reason   string        `cbor:"3,keyasint"`           // without program output, because viewers can read it
	Commands []sup.ChildID `cbor:"4,keyasint,omitempty"` // the first MaxEnded, whose logs the nodes may have
}
