package admin

import (
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// declareTimeout adds the parameter to an operation whose input lacks it, because clients send it with
// every request.
func declareTimeout(op *huma.Operation, schemas huma.Registry) {
	if slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == "timeout" }) {
		return
	}
	field := reflect.TypeFor[param.Patience]().Field(0)
	op.Parameters = append(op.Parameters, &huma.Param{
		Name: "timeout", In: "query", Description: field.Tag.Get("doc"), Schema: huma.SchemaFromField(schemas, field, ""),
	})
}

// withTimeout applies the parameter to a request. If it is invalid, the request is returned unchanged.
func withTimeout(r *http.Request) (*http.Request, *sup.Problem) {
	text := r.URL.Query().Get("timeout")
	if text == "" {
		return r, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 || d > httpclient.MaxTimeout {
		return r, invalidAt("query.timeout", "invalid timeout %q: expected a positive duration up to %s, such as 10s", text, httpclient.MaxTimeout)
	}
	return r.WithContext(node.WithLeaderTimeout(r.Context(), d)), nil
}
