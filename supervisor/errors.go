package supervisor

import "fmt"

// Each Problem code has an error type for use with errors.As. Programs should branch on the type
// and display the Problem, whose Detail suggests a remedy.

// Unwrap returns the typed error for p's code, or nil if the code has none.
func (p *Problem) Unwrap() error {
	switch p.Code {
	case CodeInvalidSpec:
		return &InvalidSpecError{Errors: p.Errors}
	case CodeUnauthorized:
		return &UnauthorizedError{}
	case CodeForbidden:
		return &ForbiddenError{}
	case CodeSupervisorNotFound:
		return &SupervisorNotFoundError{Supervisor: p.Supervisor}
	case CodeChildNotFound:
		return &ChildNotFoundError{Supervisor: p.Supervisor, Child: p.Child}
	case CodeNodeNotFound:
		return &NodeNotFoundError{Node: p.Node}
	case CodeNameNotFound:
		return &NameNotFoundError{Name: p.Name}
	case CodeSecretNotFound:
		return &SecretNotFoundError{Name: p.Name}
	case CodeVolumeNotFound:
		return &VolumeNotFoundError{Name: p.Name}
	case CodeDuplicateSupervisor:
		return &DuplicateSupervisorError{Supervisor: p.Supervisor}
	case CodeDuplicateChild:
		return &DuplicateChildError{Supervisor: p.Supervisor, Child: p.Child}
	case CodeNameTaken:
		return &NameTakenError{Name: p.Name}
	case CodeWrongStrategy:
		return &WrongStrategyError{Supervisor: p.Supervisor, Strategy: p.Strategy}
	case CodeSupervisorStopped:
		return &SupervisorStoppedError{Supervisor: p.Supervisor, Reason: p.Reason}
	case CodeBehaviorNotFound:
		return &BehaviorNotFoundError{Behavior: p.Behavior, Node: p.Node}
	case CodeSelectorNotRegistered:
		return &SelectorNotRegisteredError{Selector: p.Selector}
	case CodeNoAvailableNode:
		return &NoAvailableNodeError{Child: p.Child, Reasons: p.Reasons}
	case CodeInitFailed:
		return &InitFailedError{Supervisor: p.Supervisor, Child: p.Child, Node: p.Node, Reason: p.Reason}
	case CodeMaxRestartsExceeded:
		return &MaxRestartsExceededError{Supervisor: p.Supervisor, MaxRestarts: p.MaxRestarts, Within: p.Within}
	case CodeCallTimeout:
		return &CallTimeoutError{Child: p.Child}
	case CodeCallFailed:
		return &CallFailedError{Child: p.Child, Reason: p.Reason}
	case CodeOutcomeUnknown:
		return &OutcomeUnknownError{Child: p.Child}
	case CodeNotAnActor:
		return &NotAnActorError{Child: p.Child}
	case CodeStopPending:
		return &StopPendingError{Child: p.Child, Node: p.Node}
	case CodeIdempotencyKeyReused:
		return &IdempotencyKeyReusedError{}
	case CodeNodeUnreachable:
		return &NodeUnreachableError{Node: p.Node}
	case CodeRestartFailed:
		return &RestartFailedError{Node: p.Node}
	case CodeNodeInUse:
		return &NodeInUseError{Node: p.Node}
	case CodeBusy:
		return &BusyError{Bound: p.Bound}
	case CodePayloadTooLarge:
		return &PayloadTooLargeError{Bound: p.Bound}
	case CodeQuotaExceeded:
		return &QuotaExceededError{Bound: p.Bound}
	case CodeEventsCompacted:
		return &EventsCompactedError{Oldest: uint64(max(p.Bound, 0))}
	case CodeNoLeader:
		return &NoLeaderError{Node: p.Node}
	case CodeNotRunning:
		return &NotRunningError{Supervisor: p.Supervisor, Child: p.Child}
	case CodeNotListening:
		return &NotListeningError{Supervisor: p.Supervisor, Child: p.Child}
	case CodeStale:
		return &StaleError{Supervisor: p.Supervisor, Child: p.Child}
	case CodeNotAServer:
		return &NotAServerError{Node: p.Node}
	case CodeRolloutCancelled:
		return &RolloutCancelledError{Supervisor: p.Supervisor}
	case CodeConflict:
		return &ConflictError{Supervisor: p.Supervisor}
	case CodeNotRetained:
		return &NotRetainedError{Supervisor: p.Supervisor}
	case CodeETagMismatch:
		return &ETagMismatchError{Supervisor: p.Supervisor}
	case CodeOlderNodes:
		return &OlderNodesError{Reasons: p.Reasons}
	}
	return nil
}

// InvalidSpecError lists the invalid fields of a request.
type InvalidSpecError struct {
	Errors []FieldError
}

func (e *InvalidSpecError) Error() string {
	switch len(e.Errors) {
	case 0:
		return "the request is not valid"
	case 1:
		return e.Errors[0].Location + ": " + e.Errors[0].Message
	}
	return fmt.Sprintf("%s: %s (and %d more)", e.Errors[0].Location, e.Errors[0].Message, len(e.Errors)-1)
}

// UnauthorizedError means that a token is missing or not known.
type UnauthorizedError struct{}

func (*UnauthorizedError) Error() string {
	return "a valid token is required"
}

// ForbiddenError means that the token's role does not permit the operation.
type ForbiddenError struct{}

func (*ForbiddenError) Error() string {
	return "permission denied"
}

// SupervisorNotFoundError means that there is no supervisor of this name.
type SupervisorNotFoundError struct {
	Supervisor Name
}

func (e *SupervisorNotFoundError) Error() string {
	return fmt.Sprintf("supervisor %q not found", e.Supervisor)
}

// ChildNotFoundError means that the supervisor has no child with this id.
type ChildNotFoundError struct {
	Supervisor Name
	Child      ChildID
}

func (e *ChildNotFoundError) Error() string {
	return fmt.Sprintf("supervisor %q has no child %q", e.Supervisor, e.Child)
}

// NodeNotFoundError means that there is no node of this name.
type NodeNotFoundError struct {
	Node NodeName
}

func (e *NodeNotFoundError) Error() string {
	return fmt.Sprintf("node %q not found", e.Node)
}

// NameNotFoundError means that the global name is not registered.
type NameNotFoundError struct {
	Name string
}

func (e *NameNotFoundError) Error() string {
	return fmt.Sprintf("name %q is not registered", e.Name)
}

// DuplicateSupervisorError means that a supervisor with this name exists and has not stopped.
type DuplicateSupervisorError struct {
	Supervisor Name
}

func (e *DuplicateSupervisorError) Error() string {
	return fmt.Sprintf("supervisor %q already exists", e.Supervisor)
}

// DuplicateChildError means that the supervisor has a child with this id already.
type DuplicateChildError struct {
	Supervisor Name
	Child      ChildID
}

func (e *DuplicateChildError) Error() string {
	return fmt.Sprintf("supervisor %q already has a child %q", e.Supervisor, e.Child)
}

// NameTakenError means that another child has this global name.
type NameTakenError struct {
	Name string
}

func (e *NameTakenError) Error() string {
	return fmt.Sprintf("the name %q is taken", e.Name)
}

// WrongStrategyError means that a child spec was passed to a simple_one_for_one supervisor, or bare
// args to a supervisor with another strategy.
type WrongStrategyError struct {
	Supervisor Name
	Strategy   Strategy // of the supervisor
}

func (e *WrongStrategyError) Error() string {
	return fmt.Sprintf("supervisor %q is %s", e.Supervisor, e.Strategy)
}

// SupervisorStoppedError means that the supervisor has stopped or is stopping for a reason other
// than its restart intensity (S45).
type SupervisorStoppedError struct {
	Supervisor Name
	Reason     string
}

func (e *SupervisorStoppedError) Error() string {
	return fmt.Sprintf("supervisor %q has stopped (%s)", e.Supervisor, e.Reason)
}

// BehaviorNotFoundError means that the behavior is not registered on any live node, or on the node
// to which the child is pinned.
type BehaviorNotFoundError struct {
	Behavior string
	Node     NodeName // empty: no live node
}

func (e *BehaviorNotFoundError) Error() string {
	if e.Node == "" {
		return fmt.Sprintf("behavior %q is not registered on any live node", e.Behavior)
	}
	return fmt.Sprintf("behavior %q is not registered on node %s", e.Behavior, e.Node)
}

// SelectorNotRegisteredError means that the leader has no custom selector of this name (S29).
type SelectorNotRegisteredError struct {
	Selector string
}

func (e *SelectorNotRegisteredError) Error() string {
	return fmt.Sprintf("the leader has no selector %q", e.Selector)
}

// NoAvailableNodeError means that no node can take the child; Reasons gives the reason for each node.
type NoAvailableNodeError struct {
	Child   ChildID
	Reasons []NodeReason // sorted by node
}

func (e *NoAvailableNodeError) Error() string {
	return fmt.Sprintf("no node can take child %q", e.Child)
}

// InitFailedError means that the child's init returned an error, panicked, or took too long.
type InitFailedError struct {
	Supervisor Name
	Child      ChildID
	Node       NodeName
	Reason     string // the error returned by init
}

func (e *InitFailedError) Error() string {
	return fmt.Sprintf("child %q failed to start on node %s: %s", e.Child, e.Node, e.Reason)
}

// MaxRestartsExceededError means that the supervisor stopped because its children restarted too often (S15).
type MaxRestartsExceededError struct {
	Supervisor  Name
	MaxRestarts int
	Within      Duration
}

func (e *MaxRestartsExceededError) Error() string {
	return fmt.Sprintf("supervisor %q had more than %d restarts within %s", e.Supervisor, e.MaxRestarts, e.Within)
}

// CallTimeoutError means that a call timed out.
type CallTimeoutError struct {
	Child ChildID
}

func (e *CallTimeoutError) Error() string {
	return fmt.Sprintf("call to child %q timed out", e.Child)
}

// CallFailedError means that the child answered a call with an error, Reason.
type CallFailedError struct {
	Child  ChildID
	Reason string
}

func (e *CallFailedError) Error() string {
	return fmt.Sprintf("the call to child %q failed: %s", e.Child, e.Reason)
}

// OutcomeUnknownError means that a request or call may or may not have taken effect (S41).
type OutcomeUnknownError struct {
	Child ChildID // of a call
}

func (e *OutcomeUnknownError) Error() string {
	return "the outcome is unknown"
}

// NotAnActorError means that the child is a command and cannot receive messages.
type NotAnActorError struct {
	Child ChildID
}

func (e *NotAnActorError) Error() string {
	return fmt.Sprintf("child %q is not an actor", e.Child)
}

// StopPendingError means that a stop was committed but the child has not exited yet (S14).
type StopPendingError struct {
	Child ChildID
	Node  NodeName
}

func (e *StopPendingError) Error() string {
	return fmt.Sprintf("child %q on node %s has not stopped yet; the stop is still in progress", e.Child, e.Node)
}

// IdempotencyKeyReusedError means that the key belongs to another request (S36).
type IdempotencyKeyReusedError struct{}

func (*IdempotencyKeyReusedError) Error() string {
	return "the idempotency key belongs to another request"
}

// NodeUnreachableError means that the node needed for the request did not respond.
type NodeUnreachableError struct {
	Node NodeName
}

func (e *NodeUnreachableError) Error() string { return fmt.Sprintf("node %s is unreachable", e.Node) }

// NodeInUseError means that the node is up, or that its name belongs to another data directory.
type NodeInUseError struct {
	Node NodeName
}

func (e *NodeInUseError) Error() string {
	return fmt.Sprintf("node %s is in use", e.Node)
}

// BusyError means that Bound requests are already queued. The request had no effect and can be
// retried.
type BusyError struct {
	Bound int64
}

func (e *BusyError) Error() string {
	return "too many pending requests"
}

// PayloadTooLargeError means that the payload exceeds Bound bytes.
type PayloadTooLargeError struct {
	Bound int64
}

func (e *PayloadTooLargeError) Error() string {
	return fmt.Sprintf("payload exceeds %d bytes", e.Bound)
}

// QuotaExceededError means that the request would exceed the limit Bound.
type QuotaExceededError struct {
	Bound int64
}

func (e *QuotaExceededError) Error() string {
	return fmt.Sprintf("quota of %d exceeded", e.Bound)
}

// EventsCompactedError means that the requested events are no longer retained.
type EventsCompactedError struct {
	Oldest uint64 // id of the oldest event that is kept
}

func (e *EventsCompactedError) Error() string {
	return fmt.Sprintf("events before %d are no longer kept", e.Oldest)
}

// OlderNodesError means that the request needs a newer cluster version.
type OlderNodesError struct {
	Reasons []NodeReason // outdated nodes; empty if only the cluster upgrade is missing
}

func (e *OlderNodesError) Error() string {
	return "this feature requires a cluster upgrade"
}

// NotRunningError means that the child is not running, or was stopped manually before it started.
type NotRunningError struct {
	Supervisor Name
	Child      ChildID
}

func (e *NotRunningError) Error() string {
	return fmt.Sprintf("child %q of supervisor %q is not running", e.Child, e.Supervisor)
}

// NotListeningError means that the child is running but is not listening on the requested port.
type NotListeningError struct {
	Supervisor Name
	Child      ChildID
}

func (e *NotListeningError) Error() string {
	return fmt.Sprintf("child %q of supervisor %q is not listening on the requested port", e.Child, e.Supervisor)
}

// NoLeaderError means that no leader was reached in time, or that the node is shutting down.
type NoLeaderError struct {
	Node NodeName // the node that was asked
}

func (e *NoLeaderError) Error() string {
	return "no leader was reached"
}

// StaleError means that the calling incarnation has been superseded.
type StaleError struct {
	Supervisor Name
	Child      ChildID
}

func (e *StaleError) Error() string {
	return fmt.Sprintf("this incarnation of %s/%s has been superseded", e.Supervisor, e.Child)
}

// NotAServerError means that a request that needs a server was sent to an agent.
type NotAServerError struct{ Node NodeName }

func (e *NotAServerError) Error() string { return fmt.Sprintf("node %s is not a server", e.Node) }
