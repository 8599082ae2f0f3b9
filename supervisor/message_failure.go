package supervisor

// MessageFailure describes a failed call or cast in enough detail for a client to rebuild the error
// of package actor.
type MessageFailure struct {
	Kind    FailureKind `json:"kind" doc:"Stage at which the message failed: delivery, request, handler, panic or reply." cbor:"1,keyasint"`
	Node    NodeName    `json:"node,omitempty" doc:"Node of the actor." cbor:"2,keyasint,omitempty"`
	Message string      `json:"message,omitempty" doc:"Text of the error or panic." cbor:"3,keyasint,omitempty"`
	Errors  []string    `json:"errors,omitempty" doc:"Names of the registered errors that the failure matches." cbor:"4,keyasint,omitempty"` // see actor.RegisterError
}

// FailureKind is the stage at which a message failed.
type FailureKind string

// The values of FailureKind.
const (
	FailedDelivery FailureKind = "delivery" // no reply, or not queued
	FailedRequest  FailureKind = "request"  // no handler, or the value could not be decoded
	FailedHandler  FailureKind = "handler"  // the handler returned an error
	FailedPanic    FailureKind = "panic"    // the handler panicked
	FailedReply    FailureKind = "reply"    // the reply could not be encoded
)
