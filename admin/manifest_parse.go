package admin

import (
	"encoding/json"
	"reflect"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

var manifestRoute = sync.OnceValue(func() route {
	r := schemas()
	return route{schemas: r, schema: r.Schema(reflect.TypeFor[sup.Spec](), true, "")}
})

// ParseManifest decodes a manifest from JSON and runs the checks of an apply that need no cluster,
// with the same messages. It returns the manifest as it was written, without defaults.
func ParseManifest(text []byte) (spec sup.Spec, wrong []sup.FieldError) {
	if p := manifestRoute().validate(text); p != nil {
		return spec, p.Errors
	}
	if err := json.Unmarshal(text, &spec); err != nil {
		return spec, []sup.FieldError{fieldError(&huma.ErrorDetail{Location: "body", Message: explain(text, &spec, err).Error()})}
	}
	complete := spec.WithDefaults()
	return spec, explained(complete, complete.Validate())
}

// ManifestWarnings returns the warnings of an apply that need no cluster. spec must be valid, and as
// ParseManifest returns it.
func ManifestWarnings(spec sup.Spec, now time.Time) []string {
	messages, _ := warning.Split(warning.Of(&spec, new(spec.WithDefaults()), now))
	return messages
}
