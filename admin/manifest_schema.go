package admin

import (
	"bytes"
	"encoding/json"
	"reflect"

	sup "github.com/supnode/supnode/supervisor"
)

// manifestSchema returns a self-contained JSON Schema of a manifest, for editors. It is the schema
// that the API validates manifests against, plus the top-level keys that a file's reader ignores.
func manifestSchema() ([]byte, error) {
	registry := schemas()
	root := registry.Schema(reflect.TypeFor[sup.Spec](), true, "")
	for _, name := range []string{"mode", "content"} { // the reader of files keeps their spelling
		field := registry.Map()["File"].Properties[name]
		field.Type, field.Nullable, field.OneOf = "", false, scalarSchema().OneOf
	}
	top := *registry.SchemaFromRef(root.Ref)
	top.Title, top.Extensions = "supnode manifest", map[string]any{
		"$schema":           "http://json-schema.org/draft-07/schema#",
		"patternProperties": map[string]any{"^x-": map[string]any{"description": "Ignored; a place for YAML anchors."}},
		"definitions":       registry.Map(),
	}
	text, err := json.Marshal(&top)
	return bytes.ReplaceAll(text, []byte("#/components/schemas/"), []byte("#/definitions/")), err
}
