package admin

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	sup "github.com/supnode/supnode/supervisor"
)

// route holds an operation's required role and accepted input. Unknown parameters are rejected
// rather than ignored: ?limt=10 would list everything.
type route struct {
	role     Role
	class    class
	action   string // the OperationID
	audit    auditPolicy
	response reflect.Type
	query    []string // accepted parameters, sorted
	text     []string // parameters that may be empty
	keyed    bool     // it takes an Idempotency-Key
	own      bool     // it reads only local state
	raw      bool     // its body is bytes
	streamed bool     // its handler reads the body

	schema  *huma.Schema // request body schema, or nil
	schemas huma.Registry
}

// keyHeader carries the idempotency key.
const keyHeader = "Idempotency-Key"

func routeOf(role Role, api *huma.OpenAPI, at, method string) route {
	path := api.Paths[at]
	op := map[string]*huma.Operation{
		http.MethodGet: path.Get, http.MethodPost: path.Post, http.MethodPut: path.Put,
		http.MethodPatch: path.Patch, http.MethodDelete: path.Delete,
	}[method]
	declareTimeout(op, api.Components.Schemas)
	r := route{role: role, schemas: api.Components.Schemas}
	if op.RequestBody != nil {
		if r.raw = op.RequestBody.Content[octets] != nil; !r.raw {
			r.schema = op.RequestBody.Content["application/json"].Schema
		}
	}
	for _, p := range op.Parameters {
		r.keyed = r.keyed || p.In == "header" && p.Name == keyHeader
		if p.In == "query" {
			r.query = append(r.query, p.Name)
			if p.Schema.Type == huma.TypeString && len(p.Schema.Enum) == 0 {
				r.text = append(r.text, p.Name)
			}
		}
	}
	slices.Sort(r.query)
	return r
}

// check rejects unknown, repeated and empty parameters; a bare ?dry_run must not apply a change.
func (to route) check(r *http.Request) *sup.Problem {
	given, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return invalidAt("query", "%s; expected NAME=VALUE&… with special characters escaped as %%XX", err)
	}
	var wrong []sup.FieldError
	for _, name := range slices.Sorted(maps.Keys(given)) {
		at := sup.FieldError{Location: "query." + name}
		switch {
		case !slices.Contains(to.query, name):
			at.Kind, at.Message = sup.UnknownParameter, fmt.Sprintf("unknown parameter %q; valid parameters: %s",
				name, strings.Join(to.query, ", "))
		case len(given[name]) > 1:
			at.Message = fmt.Sprintf("%s is given %d times, but may appear only once", name, len(given[name]))
		case given.Get(name) == "" && !slices.Contains(to.text, name):
			at.Message = fmt.Sprintf("%s has no value; use %s=VALUE or omit it", name, name)
		default:
			continue
		}
		wrong = append(wrong, at)
	}
	if keys := r.Header.Values(keyHeader); to.keyed && (len(keys) > 1 || len(keys) == 1 && keys[0] == "") {
		wrong = append(wrong, sup.FieldError{Location: "header." + keyHeader, Message: "expected exactly one non-empty key"})
	}
	if tags := r.Header.Values("If-Match"); len(tags) > 1 || len(tags) == 1 && tags[0] == "" { // must not become unconditional
		wrong = append(wrong, sup.FieldError{Location: "header.If-Match", Message: "expected exactly one non-empty etag"})
	}
	if len(wrong) == 0 {
		return nil
	}
	return invalid(wrong...)
}

// maxUnread limits how much of an unexpected body is read for the error message.
const maxUnread = 4 << 10

// unread rejects a body, other than {}, sent to an operation that takes none.
func unread(w http.ResponseWriter, r *http.Request) *sup.Problem {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	none := invalidAt("body", "this operation takes no body")
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(unreadTimeout))
	body, err := io.ReadAll(io.LimitReader(r.Body, maxUnread+1))
	if err != nil || len(body) > maxUnread {
		w.Header().Set("Connection", "close") // do not wait for the rest
		return none
	}
	_ = control.SetReadDeadline(time.Time{})
	r.Body = http.NoBody
	if len(body) == 0 {
		return nil
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil {
		return none
	}
	var wrong []sup.FieldError
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		wrong = append(wrong, sup.FieldError{
			Location: name, Kind: sup.UnknownField,
			Message: fmt.Sprintf("unknown field %q; this operation takes none", name),
		})
	}
	if len(wrong) == 0 {
		return nil
	}
	return invalid(wrong...)
}
