// Package param declares the parameters that several operations of the HTTP API share. They are exported
// because the router reads only exported embedded fields.
package param

import (
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Patience is the timeout parameter, which every operation accepts.
type Patience struct {
	Timeout string `query:"timeout" default:"10s" doc:"How long to wait for a leader before failing with no_leader." example:"10s"`
}

// Reading holds the parameters common to all reads.
type Reading struct {
	Patience
	Consistency string `query:"consistency" enum:"linearizable,stale" default:"linearizable" doc:"Use stale to read this node's local state without contacting the leader."`
}

// Writing holds the parameters common to all writes.
type Writing struct {
	Patience
	IdempotencyKey string `header:"Idempotency-Key" maxLength:"255" doc:"Repeating a request with the same key within 24 hours returns the first outcome instead of running it again."`
}

// OneChild names a child in a path.
type OneChild struct {
	Supervisor sup.Name    `path:"sup"`
	Child      sup.ChildID `path:"child"`
}

// Key returns the key of the child.
func (c OneChild) Key() sup.Key { return sup.Key{Supervisor: c.Supervisor, Child: c.Child} }

// OneKey names a key of a supervisor by its text.
type OneKey struct {
	Supervisor sup.Name `path:"sup"`
	Text       string   `query:"key" required:"true" doc:"A child ID, or any text of up to 93 bytes." example:"ann@example.com"`
}

// Choosing holds the filter and pagination parameters of a child list.
type Choosing struct {
	Node   sup.NodeName `query:"node" doc:"Only children on this node."`
	Status sup.Status   `query:"status" enum:"pending,starting,running,stopping,restarting,backoff,disconnected,passive,idle,exited,stopped,ended" doc:"Only children with this status. Use ended for the supervisor's last 100 removed children, newest first."`
	Limit  int          `query:"limit" minimum:"1" maximum:"1000" default:"1000"`
	After  string       `query:"after" doc:"The next value from the previous page."`
}

// Stopping holds the parameter common to operations that stop children.
type Stopping struct {
	Now bool `query:"now" doc:"Kill immediately, even if a graceful stop is in progress. A Go behavior's context is canceled and Terminate is skipped."`
}

// OneName names a global name in a path.
type OneName struct {
	Name string `path:"name"`
}

// Conditional holds the precondition of an apply.
type Conditional struct {
	IfMatch string `header:"If-Match" maxLength:"64" pattern:"^\"?[0-9]+\\.[0-9]+\"?$" patternDescription:"one etag, such as \"1.42\"" doc:"Fail with etag_mismatch if the supervisor was edited after a dry run or an export returned this etag."`
}

// ETag returns the tag without its quotes.
func (c Conditional) ETag() string { return strings.Trim(c.IfMatch, `"`) }

// Connecting holds the parameters of a request to connect to a command.
type Connecting struct {
	Upgrade string `header:"Upgrade" doc:"supnode-tunnel for one connection or supnode-mux for many, with Connection: Upgrade."`
	Port    int    `query:"port" minimum:"1" maximum:"65535" doc:"TCP port of the command. Default: the port in its spec."`
	Timeout string `query:"timeout" default:"10s" doc:"How long supnode-tunnel waits for the child to run and listen." example:"10s"`
}

// Typed holds the message fields that the Go client uses.
type Typed struct {
	Wire        []byte `json:"wire,omitempty" doc:"The payload in the binary encoding of the Go client, in place of value. The reply uses the same encoding, and errors include a failure object."`
	Incarnation uint64 `json:"incarnation,omitempty" doc:"Deliver only to this incarnation of the child."`
}

// Traced holds the trace context of a message.
type Traced struct {
	Trace string `header:"Supnode-Trace" doc:"The trace context for the handler, URL-encoded like a query, such as traceparent=00-…-01."`
}
