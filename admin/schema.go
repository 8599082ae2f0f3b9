package admin

import (
	"encoding/json"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/internal/manifest/selectorkind"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
)

// schemas registers the types of package supervisor. Request bodies are validated against them.
func schemas() huma.Registry {
	r := huma.NewMapRegistry("#/components/schemas/", schemaName)
	alias := func(t, described reflect.Type) { r.RegisterTypeAlias(t, described) }
	alias(reflect.TypeFor[sup.Selector](), reflect.TypeFor[selectorSchema]())
	alias(reflect.TypeFor[sup.Duration](), reflect.TypeFor[durationSchema]())
	alias(reflect.TypeFor[sup.Publish](), reflect.TypeFor[publishSchema]())
	alias(reflect.TypeFor[sup.Route](), reflect.TypeFor[routeSchema]())
	alias(reflect.TypeFor[sup.ListenAddr](), reflect.TypeFor[listenSchema]())
	alias(reflect.TypeFor[sup.BackupPolicy](), reflect.TypeFor[backupPolicySchema]())
	alias(reflect.TypeFor[sup.ResponseHeaders](), reflect.TypeFor[headersSchema]())
	describeCommands(r)
	return r
}

// headersSchema describes sup.ResponseHeaders.
type headersSchema struct{}

// Schema implements huma.SchemaProvider.
func (headersSchema) Schema(huma.Registry) *huma.Schema {
	value := scalarSchema()
	value.OneOf = append(value.OneOf, &huma.Schema{Type: huma.TypeNull}) // as YAML reads a name without a value
	return &huma.Schema{Type: huma.TypeObject, AdditionalProperties: value}
}

// describeCommands gives the flat fields of a child the schemas of ExecArgs. They are added as
// extensions, which are published but not enforced: package supervisor validates a command, with the
// same messages in both of its forms.
func describeCommands(r huma.Registry) {
	of := func(t reflect.Type) *huma.Schema { return r.SchemaFromRef(r.Schema(t, true, "").Ref) }
	for _, t := range []reflect.Type{reflect.TypeFor[sup.ExecArgs](), reflect.TypeFor[sup.Ready](), reflect.TypeFor[sup.Liveness]()} {
		for f := range t.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			acceptShortForms(of(t).Properties[name], f)
		}
	}
	child := of(reflect.TypeFor[sup.ChildSpec]())
	for name, field := range of(reflect.TypeFor[sup.ExecArgs]()).Properties {
		if flat := child.Properties[name]; flat.Description == "" { // ChildSpec describes args itself
			flat.Description = field.Description + " Not valid together with behavior."
			text, _ := json.Marshal(field) // a schema always encodes
			_ = json.Unmarshal(text, &flat.Extensions)
			delete(flat.Extensions, "description")
		}
	}
}

// acceptShortForms widens the schema of a command's field to what its parser accepts: a number or a
// boolean as text, and a single path as a list.
func acceptShortForms(s *huma.Schema, f reflect.StructField) {
	text := scalarSchema()
	switch isList := f.Type == reflect.TypeFor[[]string](); {
	case isList && f.Tag.Get("want") != "":
		*s = huma.Schema{Description: s.Description, OneOf: []*huma.Schema{s.Items, {Type: huma.TypeArray, Items: s.Items}}}
	case isList:
		s.Items = text
	case f.Type == reflect.TypeFor[map[string]string]():
		s.AdditionalProperties = text
	case f.Tag.Get("text") != "":
		s.Type, s.OneOf = "", text.OneOf
	}
}

func scalarSchema() *huma.Schema {
	return &huma.Schema{OneOf: []*huma.Schema{{Type: huma.TypeString}, {Type: huma.TypeNumber}, {Type: huma.TypeBoolean}}}
}

// describeViews copies field descriptions from specs to the matching fields of views.
func describeViews(schemas map[string]*huma.Schema) {
	for view, spec := range map[string]string{"Child": "ChildSpec", "Supervisor": "Manifest"} {
		for name, field := range schemas[spec].Properties {
			if shown := schemas[view].Properties[name]; shown != nil && shown.Description == "" {
				schemas[view].Properties[name] = field
			}
		}
	}
}

// schemaName gives the types of the Go API the names that the documents use.
func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t {
	case reflect.TypeFor[sup.Info]():
		return "Supervisor"
	case reflect.TypeFor[sup.ChildInfo]():
		return "Child"
	case reflect.TypeFor[sup.NodeInfo]():
		return "Node"
	case reflect.TypeFor[sup.Spec]():
		return "Manifest"
	case reflect.TypeFor[sup.ExecArgs]():
		return "Command"
	case reflect.TypeFor[sup.Ready]():
		return "Readiness"
	case reflect.TypeFor[node.Check]():
		return "ReadyCheck"
	}
	return huma.DefaultSchemaNamer(t, hint)
}

type (
	selectorSchema struct{}
	durationSchema struct{}
)

func oneOf[T ~string](doc string, values ...T) *huma.Schema {
	s := &huma.Schema{Type: huma.TypeString, Description: doc}
	for _, v := range values {
		s.Enum = append(s.Enum, string(v))
	}
	return s
}

// Schema implements huma.SchemaProvider.
func (selectorSchema) Schema(huma.Registry) *huma.Schema {
	text := func() *huma.Schema { return &huma.Schema{Type: huma.TypeString} }
	alternatives := []*huma.Schema{
		oneOf("", selectorkind.Simple...),
		object(map[string]*huma.Schema{
			"node": text(),
			"fallback": oneOf("The selector to use while the node is unavailable. Without it, the child waits for the node.",
				selectorkind.Simple...),
		}, "node"),
		object(map[string]*huma.Schema{"custom": text()}, "custom"),
	}
	return &huma.Schema{
		OneOf:    alternatives,
		Examples: []any{"round_robin", map[string]any{"node": "n2"}},
	}
}

// object is a schema of an object that has no other properties.
func object(properties map[string]*huma.Schema, required ...string) *huma.Schema {
	s := &huma.Schema{Type: huma.TypeObject, Properties: properties, Required: required, AdditionalProperties: false}
	s.PrecomputeMessages()
	return s
}

// Schema implements huma.SchemaProvider.
func (durationSchema) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{
		Type: huma.TypeString, Examples: []any{"5s", "250ms", "infinity"},
		Pattern:            `^(infinity|0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$`,
		PatternDescription: `a duration like "250ms", "5s" or "infinity"`,
	}
}

// problemSchema returns the schema of error responses.
func problemSchema(r huma.Registry) *huma.Schema {
	orNull := func(doc string) *huma.Schema {
		return &huma.Schema{Type: huma.TypeString, Nullable: true, Description: doc}
	}
	fieldError := r.Schema(reflect.TypeFor[sup.FieldError](), true, "")
	text := func(doc string) *huma.Schema { return &huma.Schema{Type: huma.TypeString, Description: doc} }
	var codes []any
	for _, c := range codesInOrder() {
		codes = append(codes, string(c))
	}
	return &huma.Schema{
		Type: huma.TypeObject,
		Properties: map[string]*huma.Schema{
			"type":   text("A URI that names the code."),
			"title":  text("A summary of the error code."),
			"status": {Type: huma.TypeInteger, Description: "The HTTP status."},
			"may_commit": {
				Type:        huma.TypeBoolean,
				Description: "With no_leader: whether the write reached a leader and may still take effect. If true, retry with the same Idempotency-Key to get the outcome.",
			},
			"detail": text("A human-readable explanation."),
			"code": {
				Type: huma.TypeString, Enum: codes,
				Description: "The machine-readable error code. It determines the additional fields.",
			},

			"supervisor":   orNull("The name of the supervisor."),
			"child":        orNull("The ID of the child."),
			"node":         orNull("The name of the node."),
			"name":         orNull("The global name, or the name of the secret or volume."),
			"behavior":     orNull("The behavior that no node has."),
			"selector":     orNull("The name of the custom selector."),
			"strategy":     orNull("The strategy of the supervisor."),
			"reason":       orNull("Why the child failed to start, or why the supervisor stopped."),
			"reasons":      {Type: huma.TypeObject, AdditionalProperties: text(""), Description: "The reason for each node, by its name."},
			"errors":       {Type: huma.TypeArray, Items: fieldError, Description: "The invalid fields of the request."},
			"max_restarts": {Type: huma.TypeInteger, Description: "The number of restarts that the supervisor allows."},
			"within":       {Type: huma.TypeString, Examples: []any{"5s"}, Description: "The duration in which restarts are counted."},
			"bound": {
				Type: huma.TypeInteger, Format: "int64",
				Description: "The limit that was reached, or the ID of the oldest retained event.",
			},
			"failure": r.Schema(reflect.TypeFor[sup.MessageFailure](), true, ""),
		},
		Required:             []string{"type", "title", "status", "detail", "code"},
		AdditionalProperties: true,
	}
}
