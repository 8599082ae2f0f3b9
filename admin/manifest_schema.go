package admin

import (
	"bytes"
	"encoding/json"
	"reflect"

	sup "github.com/supnode/supnode/supervisor"
)

// ManifestSchema returns a self-contained JSON Schema of a manifest, for editors. It is the schema
// that the API validates manifests against.
func ManifestSchema() ([]byte, error) {
	registry := schemas()
	root := registry.Schema(reflect.TypeFor[sup.Spec](), true, "")
	text, err := json.Marshal(map[string]any{
		"$schema":     "http://json-schema.org/draft-07/schema#",
		"title":       "supnode manifest",
		"allOf":       []any{root},
		"definitions": registry.Map(),
	})
	return bytes.ReplaceAll(text, []byte("#/components/schemas/"), []byte("#/definitions/")), err
}
