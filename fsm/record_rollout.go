package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Rollout is a supervisor's current or most recent rollout. It is immutable.
type Rollout struct {
	ID        uint64            `cbor:"1,keyasint"`
	Kind      sup.RolloutKind   `cbor:"2,keyasint"`
	Status    sup.RolloutStatus `cbor:"3,keyasint"`
	Set       sup.ChildID       `cbor:"4,keyasint,omitempty"`
	Total     int               `cbor:"5,keyasint,omitempty"`
	Done      int               `cbor:"6,keyasint,omitempty"`
	Skipped   int               `cbor:"7,keyasint,omitempty"`
	Failed    sup.ChildID       `cbor:"8,keyasint,omitempty"`
	Code      sup.Code          `cbor:"9,keyasint,omitempty"`
	StartedAt int64             `cbor:"10,keyasint,omitempty"` // wall time, Unix ns
	EndedAt   int64             `cbor:"11,keyasint,omitempty"`

	// Healthy is a lower bound on every child's min_healthy_time.
	Healthy sup.Duration `cbor:"12,keyasint,omitempty"`
	// Stepping is set until all steps are done or the rollout halts.
	Stepping bool `cbor:"13,keyasint,omitempty"`
	// Halted is set by a failure or cancellation: no further turn begins.
	Halted    bool `cbor:"14,keyasint,omitempty"`
	Cancelled bool `cbor:"15,keyasint,omitempty"`
	// Adopted is set once the settings and order of the manifest are in effect.
	Adopted bool `cbor:"16,keyasint,omitempty"`
	// Subtrees is the number of children in stepNested.
	Subtrees int `cbor:"17,keyasint,omitempty"`
	// Key is the idempotency key of a restart, by which its caller cancels it.
	Key string `cbor:"18,keyasint,omitempty"`
	// Secret limits a restart to the users of a secret.
	Secret string `cbor:"210,keyasint,omitempty" since:"4"`
	// Force lets the rollout stop the last replica that serves (S52).
	Force bool `cbor:"221,keyasint,omitempty" since:"4"`
	// Monitoring is set once the steps wait only for update.monitor.
	Monitoring bool `cbor:"660,keyasint,omitempty" since:"6"`
	// OnTrial is set while a halted rollout keeps the steps of last copies that are not proven yet.
	OnTrial bool `cbor:"1690,keyasint,omitempty" since:"13"`
}

// StepState is the progress of one child in a rollout.
type StepState uint8

// The states of a Step.
const (
	stepQueued StepState = 1 // waits for its turn
	stepActive StepState = 2 // holds a turn
	stepNested StepState = 3 // holds a turn while the rollout continues in its own children
	stepDone   StepState = 4 // is on the target version; a crash may still fail the rollout (isMonitored)
)

// Step is a child's share of a running rollout. It is immutable.
type Step struct {
	State StepState `cbor:"1,keyasint"`
	// Urgent is set if the child was not running when the rollout began (S53).
	Urgent bool `cbor:"2,keyasint,omitempty"`
	// Heir is the new child that replaces a child that the manifest removes.
	Heir sup.ChildID `cbor:"3,keyasint,omitempty"`
	// Update is the policy that applies to a queued child.
	Update *sup.Update `cbor:"4,keyasint,omitempty"`
	// Previous is restored if the replacement crashes.
	Previous *Swap `cbor:"5,keyasint,omitempty"`
	// Subtree is the new spec of a sub-supervisor that can be updated without stopping it.
	Subtree *sup.ChildSpec `cbor:"6,keyasint,omitempty"`
	// Parks is set if the child is removed without an heir, and is to return if the apply fails.
	Parks bool `cbor:"7,keyasint,omitempty" since:"12"`
	// Unpartnered is set if the child is removed, and must stop before the children in Op.Unpaired start.
	Unpartnered bool `cbor:"8,keyasint,omitempty" since:"12"`
}

// Parking says whether an apply has stopped a child in order to remove it, and what its failure would restore.
type Parking uint8

// The states of Child.Parked.
const (
	notParked     Parking = 0
	parkedRunning Parking = 1 // it starts again
	parkedDown    Parking = 2 // it was down already, and stays so
)

// Handover records that an apply gives a port, name or volume of a removed child to the child To.
type Handover struct {
	Claim string      `cbor:"1,keyasint"` // see claimsOf
	To    sup.ChildID `cbor:"2,keyasint"`
}

// Relocation records that an apply moves a single worker or a replica set to another supervisor. The keys of a set are
// those of one replica.
type Relocation struct {
	From sup.Key        `cbor:"1,keyasint"`
	To   sup.Key        `cbor:"2,keyasint"`
	Old  *sup.ChildSpec `cbor:"3,keyasint,omitempty"` // set if the worker is to return when the apply fails
	// Others has the further replicas that return with Old.
	Others []*sup.ChildSpec `cbor:"4,keyasint,omitempty"`
	ToSet  sup.ChildID      `cbor:"5,keyasint,omitempty"` // the set of To, if the old or the new one has several replicas
}

// Turn is held by a child from its planned stop until its successor is available, fails or proves
// unplaceable. It is immutable.
type Turn struct {
	// Set is the replica set that is charged; a renamed successor is no longer a member of it.
	Set sup.ChildID `cbor:"1,keyasint,omitempty"`
	// Healthy is how long the successor must run before the turn ends.
	Healthy sup.Duration `cbor:"2,keyasint,omitempty"`
	// Node is the vacated place, which counts towards max_per_node for other children.
	Node sup.NodeName `cbor:"3,keyasint,omitempty"`
	// InPlace lets the successor start on Node although that node is drained.
	InPlace bool `cbor:"4,keyasint,omitempty"`
	// Suspended turns belong to disconnected children and do not count towards the limit.
	Suspended bool `cbor:"5,keyasint,omitempty"`
}

// Swap holds the data needed to revert a child's replacement, until the replacement runs.
type Swap struct {
	Old  *sup.ChildSpec `cbor:"1,keyasint"`           // the previous spec
	Idle bool           `cbor:"2,keyasint,omitempty"` // it had exited, so a revert does not start it
	Down bool           `cbor:"3,keyasint,omitempty"` // it was not running, so its replacement may wait for a node
	// Heir is the new child that replaces a removed one, if any.
	Heir sup.ChildID `cbor:"4,keyasint,omitempty"`
	// Halted is set if the child had been stopped manually (S47).
	Halted bool `cbor:"5,keyasint,omitempty"`
	// Exit is the last exit of an Idle child.
	Exit *Exit `cbor:"6,keyasint,omitempty"`
	// Order is the place in the start order, to which a child returns if its heir fails.
	Order uint64 `cbor:"7,keyasint,omitempty" since:"10"`
	// Stays is set if the child had been stopped manually, and its replacement is not to start (S47).
	Stays bool `cbor:"8,keyasint,omitempty" since:"12"`
}

// rolling reports whether a rollout is running.
func (rec *Supervisor) rolling() bool {
	return rec.Rollout != nil && rec.Rollout.Status == sup.RolloutRunning
}

// hasSteps reports whether a running rollout may still begin turns.
func (rec *Supervisor) hasSteps() bool { return rec.rolling() && rec.Rollout.Stepping }

// awaitsRollout reports whether steps or sub-supervisors keep the operation from ending.
func (rec *Supervisor) awaitsRollout() bool {
	return rec.rolling() && (rec.Rollout.Stepping || rec.Rollout.Subtrees > 0 || rec.Rollout.OnTrial)
}

// hasTrials reports whether a halted rollout waits for last copies to be proven.
func (rec *Supervisor) hasTrials() bool { return rec.rolling() && rec.Rollout.OnTrial }

// awaitsChildren reports whether starts or a rollout keep the operation in progress from ending.
func (rec *Supervisor) awaitsChildren() bool { return rec.Op.Left != 0 || rec.awaitsRollout() }

// isCancellingRollout reports whether a rollout has been cancelled and has yet to end.
func (rec *Supervisor) isCancellingRollout() bool { return rec.rolling() && rec.Rollout.Cancelled }

func (c *Child) inStep(state StepState) bool { return c.Step != nil && c.Step.State == state }

// beganOutOfService reports whether the child was not running when the rollout began.
func (step *Step) beganOutOfService() bool { return step.Urgent }

// replacesFinishedChild reports whether an apply is replacing a child that had exited by itself.
func (c *Child) replacesFinishedChild() bool { return c.Swap != nil && c.Swap.Idle && !c.Swap.Halted }

// replacesRunningChild reports whether an apply is starting c in the place of a child that was running.
func (c *Child) replacesRunningChild() bool {
	return c.Part == PartStarts && c.Swap != nil && !c.Swap.Down
}

// awaitsApply reports whether an apply has yet to replace or remove c.
func (sv *supervisor) awaitsApply(c *Child) bool { return c.inStep(stepQueued) && sv.inRollingUpdate() }

// inRollingUpdate reports whether a rolling update is in progress.
func (sv *supervisor) inRollingUpdate() bool { return sv.record.applying() && sv.record.Op.Singly }

// rollsOutManifest reports whether a rolling update has yet to adopt its manifest, which is Op.Next.
func (sv *supervisor) rollsOutManifest() bool {
	return sv.inRollingUpdate() && sv.record.Op.Next != nil
}

// isUnpaired reports whether the apply in progress has added c without a partner, before it has adopted its manifest.
func (sv *supervisor) isUnpaired(c *Child) bool {
	return c.inStep(stepActive) && slices.Contains(sv.record.Op.Unpaired, c.Spec.ManifestID())
}

// triesTemplate reports whether children are activated with a template that an apply has yet to
// prove. Their crashes must not stop the supervisor (S54).
func (sv *supervisor) triesTemplate() bool {
	return sv.record.hasTemplate() && sv.rollsOutManifest()
}

// crashIsUncounted reports whether a crash of c is attributed to a rollout, so that it backs off
// instead of counting towards the restart intensity (S54). That never holds for a sub-supervisor or in a
// group.
func (sv *supervisor) crashIsUncounted(c *Child) bool {
	return !sv.record.Spec.Strategy.InOrder() && !c.IsSupervisor() && (c.Probation || c.inStep(stepQueued))
}

// startsInPlace reports whether c may start on the draining node n.
func (c *Child) startsInPlace(n *Node) bool {
	placeIsReserved := c.Turn != nil && c.Turn.InPlace && c.Turn.Node == n.Name
	return c.Phase == Unplaced && placeIsReserved && !n.Leaving()
}

// needsPacing reports whether a supervisor has work that paceSupervisor may advance.
func (sv *supervisor) needsPacing() bool {
	queueMayMove := len(sv.record.Queue) > 0 && sv.inRollingUpdate() || sv.record.queuesWithoutOperation()
	return len(sv.replicas.turns) > 0 || sv.record.hasSteps() || sv.record.hasTrials() || sv.hasGatedStarts() || queueMayMove
}

// hasGatedStarts reports whether an unplaced child may have to wait for its dependencies.
func (sv *supervisor) hasGatedStarts() bool {
	return !sv.record.Spec.Strategy.InOrder() && (sv.dues > 0 || sv.wants > 0 && sv.replicas.dependents > 0)
}

// nestedID returns the path of a child of the sub-supervisor sub, or sub itself if id is empty.
func nestedID(sub, id sup.ChildID) sup.ChildID {
	if id == "" {
		return sub
	}
	return sub + "/" + id
}

// stepIndex lets a rollout advance without visiting every child at every entry. It is derived on
// demand and only narrows the search, so a restored replica makes the same decisions. It is
// discarded when the manifest or the spec of a queued child changes.
type stepIndex struct {
	// watched has at least the unsettled children. editChild adds to it.
	watched map[sup.ChildID]watchState
	// queue has at least the queued children, in start order, split into runs with the same limits.
	queue [][]sup.ChildID
	// after has the IDs of the dependencies of the specs being rolled out, and afterDone is set once the
	// rollout has no work left on any of them.
	after     map[sup.ChildID]bool
	afterDone bool
}

// watchState says whether a scan of the rollout must look at a watched child.
type watchState uint8

const (
	needsScan        watchState = iota
	turnAwaitsReport            // it is starting or stopping in its turn, and has not changed since the last scan
)

func (sv *supervisor) parkedChildren() (parked []*Child) {
	for c := range sv.children.All() {
		if c.Parked != notParked {
			parked = append(parked, c)
		}
	}
	return parked
}
