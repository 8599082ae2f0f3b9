package supervisor

import "fmt"

// Code identifies a kind of error. It is the same in the Go API, the HTTP API and the CLI.
type Code string

// The error codes. The OpenAPI document lists the codes that each request can return.
const (
	CodeInvalidSpec           Code = "invalid_spec"
	CodeUnauthorized          Code = "unauthorized"
	CodeForbidden             Code = "forbidden"
	CodeSupervisorNotFound    Code = "supervisor_not_found"
	CodeChildNotFound         Code = "child_not_found"
	CodeNodeNotFound          Code = "node_not_found"
	CodeNameNotFound          Code = "name_not_found"
	CodeSecretNotFound        Code = "secret_not_found"
	CodeVolumeNotFound        Code = "volume_not_found"
	CodeDuplicateSupervisor   Code = "duplicate_supervisor"
	CodeDuplicateChild        Code = "duplicate_child"
	CodeNameTaken             Code = "name_taken"
	CodeWrongStrategy         Code = "wrong_strategy"
	CodeSupervisorStopped     Code = "supervisor_stopped"
	CodeBehaviorNotFound      Code = "behavior_not_found"
	CodeSelectorNotRegistered Code = "selector_not_registered"
	CodeNoAvailableNode       Code = "no_available_node"
	CodeInitFailed            Code = "init_failed"
	CodeMaxRestartsExceeded   Code = "max_restarts_exceeded"
	CodeCallTimeout           Code = "call_timeout"
	CodeCallFailed            Code = "call_failed"
	CodeOutcomeUnknown        Code = "outcome_unknown"
	CodeNotAnActor            Code = "not_an_actor"
	CodeStopPending           Code = "stop_pending"
	CodeIdempotencyKeyReused  Code = "idempotency_key_reused"
	CodeNodeUnreachable       Code = "node_unreachable"
	CodeRestartFailed         Code = "restart_failed"
	CodeNodeInUse             Code = "node_in_use"
	CodeBusy                  Code = "busy"
	CodePayloadTooLarge       Code = "payload_too_large"
	CodeQuotaExceeded         Code = "quota_exceeded"
	CodeEventsCompacted       Code = "events_compacted"
	CodeNoLeader              Code = "no_leader"
	CodeOlderNodes            Code = "older_nodes"
	CodeNotRunning            Code = "not_running"
	CodeNotListening          Code = "not_listening"
	CodeStale                 Code = "stale"
	CodeNotAServer            Code = "not_a_server"
	CodeRolloutCancelled      Code = "rollout_cancelled"
	CodeConflict              Code = "conflict"
	CodeNotRetained           Code = "not_retained"
	CodeETagMismatch          Code = "etag_mismatch"
)

// FieldError describes an invalid field in a request or file.
type FieldError struct {
	Location string `json:"location" doc:"Path of the field, such as children[2].restart." cbor:"1,keyasint"`
	Message  string `json:"message" doc:"What is wrong with the field." cbor:"2,keyasint"`
	// Kind is set by the node that validates a request, and is not replicated.
	Kind FieldErrorKind `json:"kind,omitempty" doc:"unknown_field or unknown_parameter. Omitted for an invalid value." cbor:"-" since:"5,optional"`
}

// FieldErrorKind classifies a FieldError for programs. It is empty for an invalid value.
type FieldErrorKind string

// The kinds of FieldError. A node also reports them for a name that only later versions know.
const (
	UnknownField     FieldErrorKind = "unknown_field"
	UnknownParameter FieldErrorKind = "unknown_parameter"
)

// NodeReason explains why a node is not eligible for a child.
type NodeReason struct {
	Node   NodeName `json:"node" cbor:"1,keyasint"`
	Reason string   `json:"reason" output:"none" cbor:"2,keyasint"`
}

// Problem is an error returned by the cluster. HTTP problem documents, CLI messages and Go errors
// are all derived from it. Fields that do not apply to its code are empty.
type Problem struct {
	Code        Code         `json:"code" cbor:"1,keyasint"`
	Detail      string       `json:"detail,omitempty" cbor:"2,keyasint,omitempty"`
	Supervisor  Name         `json:"supervisor,omitempty" cbor:"3,keyasint,omitempty"`
	Child       ChildID      `json:"child,omitempty" cbor:"4,keyasint,omitempty"`
	Node        NodeName     `json:"node,omitempty" cbor:"5,keyasint,omitempty"`
	Behavior    string       `json:"behavior,omitempty" cbor:"6,keyasint,omitempty"`
	Strategy    Strategy     `json:"strategy,omitempty" cbor:"7,keyasint,omitempty"`
	Reason      string       `json:"reason,omitempty" cbor:"8,keyasint,omitempty"`
	Reasons     []NodeReason `json:"reasons,omitempty" cbor:"9,keyasint,omitempty"` // sorted by node; a JSON object {node: why} on HTTP
	MaxRestarts int          `json:"max_restarts,omitempty" cbor:"10,keyasint,omitempty"`
	Within      Duration     `json:"within,omitempty" cbor:"11,keyasint,omitempty"`
	Errors      []FieldError `json:"errors,omitempty" cbor:"12,keyasint,omitempty"`
	Bound       int64        `json:"bound,omitempty" cbor:"13,keyasint,omitempty"`
	Name        string       `json:"name,omitempty" cbor:"14,keyasint,omitempty"`     // a global name or a secret's
	Selector    string       `json:"selector,omitempty" cbor:"15,keyasint,omitempty"` // a custom selector
	// Failure is set for messages from a typed client.
	Failure *MessageFailure `json:"failure,omitempty" cbor:"150,keyasint,omitempty" since:"3,optional"`

	// MayCommit is set with no_leader if a leader received the write before contact was lost, so
	// it may still take effect. Retry with the same idempotency key to get the outcome.
	MayCommit bool `json:"may_commit,omitempty" cbor:"160,keyasint,omitempty" since:"3"`
}

func (p *Problem) Error() string {
	if p.Detail == "" {
		return string(p.Code)
	}
	return fmt.Sprintf("%s: %s", p.Code, p.Detail)
}

// ShuttingDown returns the error for a request to a node that is shutting down. n may be empty.
func ShuttingDown(n NodeName) *Problem {
	return &Problem{Code: CodeNoLeader, Node: n, Detail: "this node is shutting down"}
}
