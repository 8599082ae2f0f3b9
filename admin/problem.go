package admin

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Error codes specific to HTTP.
const (
	codeNotFound         sup.Code = "not_found"
	codeMethodNotAllowed sup.Code = "method_not_allowed"
	codeInternal         sup.Code = "internal"
)

// refusal maps an error code to its HTTP status, title and extra fields. Those fields are always
// present, and null if unknown.
type refusal struct {
	status int
	title  string
	fields []string
	again  bool // send Retry-After
}

// refusals maps error codes to HTTP responses.
var refusals = map[sup.Code]refusal{
	sup.CodeInvalidSpec:           {http.StatusBadRequest, "Invalid request", []string{"errors"}, false},
	sup.CodeUnauthorized:          {http.StatusUnauthorized, "A valid token is required", nil, false},
	sup.CodeForbidden:             {http.StatusForbidden, "Permission denied", nil, false},
	sup.CodeSupervisorNotFound:    {http.StatusNotFound, "No such supervisor", []string{"supervisor"}, false},
	sup.CodeChildNotFound:         {http.StatusNotFound, "No such child", []string{"child"}, false},
	sup.CodeNodeNotFound:          {http.StatusNotFound, "No such node", []string{"node"}, false},
	sup.CodeNameNotFound:          {http.StatusNotFound, "No such name", []string{"name"}, false},
	sup.CodeVolumeNotFound:        {http.StatusNotFound, "No such volume or copy", []string{"name"}, false},
	sup.CodeSecretNotFound:        {http.StatusNotFound, "No such secret", []string{"name"}, false},
	sup.CodeDuplicateSupervisor:   {http.StatusConflict, "Supervisor already exists", []string{"supervisor"}, false},
	sup.CodeDuplicateChild:        {http.StatusConflict, "Child already exists", []string{"supervisor", "child"}, false},
	sup.CodeNameTaken:             {http.StatusConflict, "The name is taken", []string{"name"}, false},
	sup.CodeWrongStrategy:         {http.StatusConflict, "The supervisor's strategy does not allow this", []string{"strategy"}, false},
	sup.CodeSupervisorStopped:     {http.StatusConflict, "The supervisor is stopped", []string{"reason"}, false},
	sup.CodeBehaviorNotFound:      {http.StatusUnprocessableEntity, "No node has this behavior", []string{"behavior", "node"}, false},
	sup.CodeSelectorNotRegistered: {http.StatusUnprocessableEntity, "Selector not registered on the leader", []string{"selector"}, false},
	sup.CodeNoAvailableNode:       {http.StatusServiceUnavailable, "No eligible node", []string{"child", "reasons"}, false},
	sup.CodeInitFailed: {
		http.StatusBadGateway, "The child failed to start", []string{"child", "node", "reason", "supervisor"}, false,
	},
	sup.CodeMaxRestartsExceeded: {
		http.StatusConflict, "The supervisor stopped: too many restarts", []string{"max_restarts", "within"}, false,
	},
	sup.CodeCallTimeout:          {http.StatusGatewayTimeout, "The call timed out", []string{"child"}, false},
	sup.CodeCallFailed:           {http.StatusBadGateway, "The call failed", []string{"child"}, false},
	sup.CodeOutcomeUnknown:       {http.StatusBadGateway, "The outcome is unknown", []string{"child"}, false},
	sup.CodeNotAnActor:           {http.StatusConflict, "The child is not an actor", []string{"child"}, false},
	sup.CodeStopPending:          {http.StatusGatewayTimeout, "The request has not finished", []string{"child", "node"}, false},
	sup.CodeIdempotencyKeyReused: {http.StatusUnprocessableEntity, "The idempotency key belongs to another request", nil, false},
	sup.CodeNodeUnreachable:      {http.StatusServiceUnavailable, "The node cannot be reached", []string{"node"}, false},
	sup.CodeNodeInUse:            {http.StatusConflict, "The node is in use", nil, false},
	sup.CodeRestartFailed:        {http.StatusConflict, "Restart failed", []string{"node"}, false},
	sup.CodeBusy:                 {http.StatusTooManyRequests, "Too many requests", []string{"bound"}, true},
	sup.CodePayloadTooLarge:      {http.StatusRequestEntityTooLarge, "The body is too large", []string{"bound"}, false},
	sup.CodeQuotaExceeded:        {http.StatusConflict, "Quota exceeded", []string{"bound"}, false},
	sup.CodeEventsCompacted:      {http.StatusGone, "Events are no longer retained", []string{"bound"}, false},
	sup.CodeNoLeader:             {http.StatusServiceUnavailable, "The cluster has no leader", []string{"may_commit"}, true},
	sup.CodeOlderNodes:           {http.StatusConflict, "Cluster upgrade required", []string{"reasons"}, false},
	sup.CodeStale:                {http.StatusConflict, "Stale incarnation", []string{"child"}, false},
	sup.CodeNotRunning:           {http.StatusConflict, "The child is not running", []string{"child"}, false},
	sup.CodeNotListening:         {http.StatusConflict, "The child is not listening on this port", []string{"child"}, false},
	sup.CodeNotAServer:           {http.StatusConflict, "The node is not a server", []string{"node"}, false},
	sup.CodeRolloutCancelled:     {http.StatusConflict, "Rollout cancelled", []string{"supervisor"}, false},
	sup.CodeConflict:             {http.StatusConflict, "Not possible in the current state", []string{"supervisor"}, false},
	sup.CodeNotRetained:          {http.StatusNotFound, "Not retained", []string{"supervisor"}, false},
	sup.CodeETagMismatch:         {http.StatusPreconditionFailed, "The supervisor has changed", []string{"supervisor"}, false},
	codeNotFound:                 {http.StatusNotFound, "Not found", nil, false},
	codeMethodNotAllowed:         {http.StatusMethodNotAllowed, "Method not allowed", nil, false},
	codeInternal:                 {http.StatusInternalServerError, "Internal error", nil, false},
}

func refusalOf(c sup.Code) refusal {
	if r, ok := refusals[c]; ok {
		return r
	}
	return refusals[codeInternal]
}

// problem is a Problem as application/problem+json. It is huma's error type too.
type problem struct{ *sup.Problem }

func (p problem) GetStatus() int              { return refusalOf(p.Code).status }
func (p problem) ContentType(_ string) string { return "application/problem+json" }
func (p problem) Unwrap() error               { return p.Problem }

// GetHeaders returns Retry-After and WWW-Authenticate where they apply.
func (p problem) GetHeaders() http.Header {
	h := http.Header{}
	if refusalOf(p.Code).again {
		h.Set("Retry-After", "1")
	}
	if p.Code == sup.CodeUnauthorized {
		h.Set("WWW-Authenticate", `Bearer realm="supnode"`)
	}
	return h
}

// MarshalJSON writes the standard fields in their order, then exactly those of the code.
func (p problem) MarshalJSON() ([]byte, error) {
	r := refusalOf(p.Code)
	type member struct {
		name  string
		value any
	}
	members := []member{
		{"type", "urn:problem-type:supnode:" + string(p.Code)},
		{"title", r.title},
		{"status", r.status},
		{"detail", p.Detail},
		{"code", p.Code},
	}
	for _, name := range r.fields {
		members = append(members, member{name, p.field(name)})
	}
	if p.Code == sup.CodeInvalidSpec && len(p.Reasons) > 0 {
		members = append(members, member{"reasons", p.field("reasons")})
	}
	if p.Failure != nil {
		members = append(members, member{"failure", p.Failure})
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // keep the output human-readable
	for i, m := range members {
		if i == 0 {
			b.WriteByte('{')
		} else {
			b.WriteByte(',')
		}
		b.WriteString(`"` + m.name + `":`)
		if err := e.Encode(m.value); err != nil {
			return nil, err
		}
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

func (p problem) field(name string) any {
	switch name {
	case "supervisor":
		return orNull(string(p.Supervisor))
	case "child":
		return orNull(string(p.Child))
	case "node":
		return orNull(string(p.Node))
	case "behavior":
		return orNull(p.Behavior)
	case "strategy":
		return orNull(string(p.Strategy))
	case "reason":
		return orNull(p.Reason)
	case "reasons":
		out := map[sup.NodeName]string{}
		for _, r := range p.Reasons {
			out[r.Node] = r.Reason
		}
		return out
	case "errors":
		if p.Errors == nil {
			return []sup.FieldError{}
		}
		return p.Errors
	case "max_restarts":
		return p.MaxRestarts
	case "within":
		return p.Within
	case "name":
		return orNull(p.Name)
	case "selector":
		return orNull(p.Selector)
	case "may_commit":
		return p.MayCommit
	case "bound":
		return p.Bound
	}
	return nil
}

func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// writeProblem writes an error response without huma.
func writeProblem(w http.ResponseWriter, p *sup.Problem) {
	for k, v := range (problem{p}).GetHeaders() {
		w.Header()[k] = v
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(problem{p}.GetStatus())
	writeBody(w, problem{p})
}

// codesInOrder are all codes, sorted.
func codesInOrder() []sup.Code { return slices.Sorted(maps.Keys(refusals)) }
