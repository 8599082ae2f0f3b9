package admin

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// The codes that operations have in common.
var (
	anybody = []sup.Code{
		sup.CodeInvalidSpec, sup.CodeUnauthorized, sup.CodeForbidden, sup.CodeNotAServer,
		sup.CodePayloadTooLarge, sup.CodeBusy, codeInternal,
	}
	asking   = []sup.Code{sup.CodeNoLeader}
	changing = []sup.Code{sup.CodeNoLeader, sup.CodeOutcomeUnknown, sup.CodeIdempotencyKeyReused, sup.CodeQuotaExceeded, sup.CodeOlderNodes}
	stopped  = []sup.Code{sup.CodeSupervisorStopped, sup.CodeMaxRestartsExceeded}
	placing  = []sup.Code{
		sup.CodeBehaviorNotFound, sup.CodeSelectorNotRegistered, sup.CodeNoAvailableNode,
		sup.CodeInitFailed, sup.CodeSecretNotFound,
	}
)

// refusalResponses holds the immutable results of refuses by description. A copy for each operation would
// be a third of an idle node's heap.
var refusalResponses sync.Map

// refuses describes an operation's error responses: the given codes and those common to all.
func refuses(codes ...any) map[string]*huma.Response {
	all := slices.Clone(anybody)
	for _, c := range codes {
		switch c := c.(type) {
		case sup.Code:
			all = append(all, c)
		case []sup.Code:
			all = append(all, c...)
		}
	}
	slices.Sort(all)
	byStatus := map[int][]sup.Code{}
	for _, c := range slices.Compact(all) {
		status := refusalOf(c).status
		byStatus[status] = append(byStatus[status], c)
	}
	responses := map[string]*huma.Response{}
	for status, codes := range byStatus {
		var names []string
		var enum []any
		for _, c := range codes {
			names, enum = append(names, string(c)), append(enum, string(c))
		}
		description := http.StatusText(status) + ": " + strings.Join(names, ", ")
		response, _ := refusalResponses.LoadOrStore(description, &huma.Response{
			Description: description,
			Content: map[string]*huma.MediaType{"application/problem+json": {Schema: &huma.Schema{
				AllOf: []*huma.Schema{{Ref: "#/components/schemas/Problem"}},
				Properties: map[string]*huma.Schema{
					"code":   {Type: huma.TypeString, Enum: enum},
					"status": {Type: huma.TypeInteger, Enum: []any{status}},
				},
			}}},
		})
		responses[strconv.Itoa(status)] = response.(*huma.Response)
	}
	return responses
}

// describeRest adds the routes and constraints that huma cannot derive.
func (a *api) describeRest() {
	// huma omits the schemas that the document does not refer to.
	a.huma.OpenAPI().Extensions = map[string]any{"x-supnode-command": &huma.Schema{Ref: "#/components/schemas/Command"}}
	node := a.huma.OpenAPI().Components.Schemas.Map()["Node"]
	lease := *node.Properties["lease_expires_in"]
	lease.Nullable, lease.Description = true, "Remaining lease time according to the leader; null if unknown."
	node.Properties["lease_expires_in"] = &lease
	children, most := a.huma.OpenAPI().Components.Schemas.Map()["Manifest"].Properties["children"], fsm.MaxChanges
	children.MaxItems = &most // no body can hold this many valid items
	children.PrecomputeMessages()
	plain := func(description, kind string, schema *huma.Schema) *huma.Response {
		return &huma.Response{Description: description, Content: map[string]*huma.MediaType{kind: {Schema: schema}}}
	}
	any := &huma.Schema{Type: huma.TypeObject, AdditionalProperties: true}
	text := &huma.Schema{Type: huma.TypeString}
	ready := &huma.Schema{Ref: "#/components/schemas/Ready"}
	a.huma.OpenAPI().Components.Schemas.Map()["Ready"] = readySchema()
	open, guarded := []map[string][]string{}, []map[string][]string{{bearer: {}}, {}}
	refused := refuses()
	with := func(responses map[string]*huma.Response) map[string]*huma.Response {
		for status, r := range refused {
			if responses[status] == nil {
				responses[status] = r
			}
		}
		return responses
	}
	for _, op := range []*huma.Operation{
		{Path: "/healthz", OperationID: "healthz", Summary: "Liveness check", Security: open,
			Responses: with(map[string]*huma.Response{"200": plain("OK", "application/json", any)})},
		{Path: "/readyz", OperationID: "readyz", Summary: "Readiness check", Security: open,
			Responses: with(map[string]*huma.Response{
				"200": plain("Ready", "application/json", ready), "503": plain("Not ready", "application/json", ready),
			})},
		{Path: "/metrics", OperationID: "metrics", Summary: "Prometheus metrics", Security: guarded,
			Responses: with(map[string]*huma.Response{"200": plain("OK", "text/plain", text)})},
		{Path: "/openapi.json", OperationID: "openapi", Summary: "OpenAPI document", Security: guarded,
			Responses: with(map[string]*huma.Response{"200": plain("OK", "application/openapi+json", any)})},
	} {
		op.Method, op.Tags = http.MethodGet, []string{"operations"}
		a.huma.OpenAPI().AddOperation(op)
	}
}

func readySchema() *huma.Schema {
	truth, text := &huma.Schema{Type: huma.TypeBoolean}, &huma.Schema{Type: huma.TypeString}
	check := object(map[string]*huma.Schema{"name": text, "ok": truth, "detail": text}, "name", "ok", "detail")
	return object(map[string]*huma.Schema{"ready": truth, "checks": {Type: huma.TypeArray, Items: check}}, "ready", "checks")
}
