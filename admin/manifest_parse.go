package admin

import (
	"encoding/json"
	"reflect"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

var manifestRoute = sync.OnceValue(func() route {
	r := schemas()
	return route{schemas: r, schema: r.Schema(reflect.TypeFor[sup.Spec](), true, "")}
})

func init() { backend.ParseManifest, backend.ManifestSchema = parseManifest, manifestSchema }

// parseManifest implements backend.ParseManifest.
func parseManifest(text []byte) (spec sup.Spec, wrong []sup.FieldError) {
	if p := manifestRoute().validate(text); p != nil {
		return spec, p.Errors
	}
	if err := json.Unmarshal(text, &spec); err != nil {
		return spec, []sup.FieldError{fieldError(&huma.ErrorDetail{Location: "body", Message: explain(text, &spec, err).Error()})}
	}
	complete := spec.WithDefaults()
	return spec, explained(complete, complete.Validate())
}
