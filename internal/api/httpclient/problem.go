package httpclient

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// Problem is an API error in application/problem+json format.
type Problem struct {
	Title  string  `json:"title"`
	Status int     `json:"status"`
	Detail string  `json:"detail"`
	Code   string  `json:"code"`
	Errors []Wrong `json:"errors"`

	Reasons map[string]string `json:"reasons"`
	Bound   uint64            `json:"bound"`

	// MayCommit reports that a write which failed with no_leader or busy may still take effect.
	MayCommit bool `json:"may_commit"`
	// Body is the complete response, including fields that this type omits.
	Body []byte `json:"-"`

	path []string // the request's path
}

// Wrong describes an invalid field in a request.
type Wrong struct {
	Location string                    `json:"location"`
	Message  string                    `json:"message"`
	Kind     supervisor.FieldErrorKind `json:"kind,omitempty"`
}

func (p *Problem) Error() string {
	switch {
	case p.Detail == "":
		return p.Title
	case p.Code == "init_failed": // the title would only repeat the detail
		return p.Detail
	}
	return p.Title + ": " + p.Detail
}

// FieldErrors returns Errors as the type that validation uses.
func (p *Problem) FieldErrors() (fields []supervisor.FieldError) {
	for _, e := range p.Errors {
		fields = append(fields, supervisor.FieldError(e))
	}
	return fields
}

// Unwrap returns the error as a *supervisor.Problem, so that errors.As finds the type for its code.
func (p *Problem) Unwrap() error {
	var body struct {
		supervisor.Problem
		Reasons json.RawMessage `json:"reasons"` // an object here, a list in Problem
	}
	if p.Code == "" || json.Unmarshal(p.Body, &body) != nil {
		return nil
	}
	typed := &body.Problem
	typed.MayCommit, typed.Errors = p.MayCommit, p.FieldErrors()
	for _, node := range slices.Sorted(maps.Keys(p.Reasons)) {
		typed.Reasons = append(typed.Reasons, supervisor.NodeReason{Node: supervisor.NodeName(node), Reason: p.Reasons[node]})
	}
	if len(p.path) > 2 && p.path[1] == "supervisors" { // most responses omit the supervisor's name
		typed.Supervisor = cmp.Or(typed.Supervisor, supervisor.Name(p.path[2]))
	}
	return typed
}

// problemOf decodes an error response. Other bodies become a Problem without a code.
func problemOf(addr string, res *http.Response, body []byte) *Problem {
	p := &Problem{Body: body}
	if json.Unmarshal(body, p) == nil && p.Code != "" {
		return p
	}
	p = &Problem{Title: fmt.Sprintf("%s returned status %d", addr, res.StatusCode), Status: res.StatusCode, Detail: firstLine(body)}
	if strings.HasPrefix(res.Header.Get("Content-Type"), "text/html") {
		p.Detail = http.StatusText(res.StatusCode) + " (from a proxy or another web server)"
	}
	if strings.HasPrefix(p.Detail, "Client sent an HTTP request to an HTTPS server") { // the answer of net/http
		p.Detail = "the node serves HTTPS; use an https:// address, a saved context or the node's admin.socket"
	}
	if to := res.Header.Get("Location"); to != "" {
		p.Detail = fmt.Sprintf("not a supnode address: it redirects to %s", to)
	}
	return p
}

// maxShown limits how much of an unrecognized response is quoted, in bytes.
const maxShown = 200

func firstLine(b []byte) string {
	line, _, _ := strings.Cut(string(b[:min(len(b), maxShown)]), "\n")
	return line
}
