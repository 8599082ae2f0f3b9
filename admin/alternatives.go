package admin

import (
	"regexp"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"
	sup "github.com/supnode/supnode/supervisor"
)

// validateAlternatives is huma.Validate, except for a value that matches no alternative of a oneOf. huma says only
// that. If the value's form shows which alternative was meant, the errors are those of that alternative.
func validateAlternatives(r huma.Registry, s *huma.Schema, location string, value any, found *huma.ValidateResult) {
	first := len(found.Errors)
	at := huma.NewPathBuffer(nil, 0)
	at.Push(location)
	huma.Validate(r, s, at, huma.ModeWriteToServer, value, found)
	errs := slices.Clone(found.Errors[first:])
	found.Errors = found.Errors[:first]
	for _, err := range errs {
		var meant *huma.Schema
		d, ok := err.(*huma.ErrorDetail)
		if ok && d.Message == validation.MsgExpectedMatchExactlyOneSchema {
			failed := schemaAt(r, s, locationSteps(strings.TrimPrefix(d.Location, location)))
			meant = meantAlternative(r, failed, d)
		}
		if meant == nil {
			found.Errors = append(found.Errors, err)
			continue
		}
		validateAlternatives(r, meant, d.Location, d.Value, found)
	}
}

func resolved(r huma.Registry, s *huma.Schema) *huma.Schema {
	if s != nil && s.Ref != "" {
		return r.SchemaFromRef(s.Ref)
	}
	return s
}

// schemaAt returns the schema of a part of the values of s, or nil.
func schemaAt(r huma.Registry, s *huma.Schema, steps []string) *huma.Schema {
	s = resolved(r, s)
	switch {
	case s == nil || len(steps) == 0:
		return s
	case s.Items != nil:
		return schemaAt(r, s.Items, steps[1:])
	case s.Properties[steps[0]] != nil:
		return schemaAt(r, s.Properties[steps[0]], steps[1:])
	}
	values, _ := s.AdditionalProperties.(*huma.Schema)
	return schemaAt(r, values, steps[1:])
}

// meantAlternative returns the only alternative of s that has the form of the rejected value, or nil.
func meantAlternative(r huma.Registry, s *huma.Schema, rejected *huma.ErrorDetail) *huma.Schema {
	var typ string
	switch rejected.Value.(type) {
	case map[string]any:
		typ = huma.TypeObject
	case []any:
		typ = huma.TypeArray
	case string:
		if !strings.HasSuffix(rejected.Location, ".selector") { // which may also be meant as the name of a node
			typ = huma.TypeString
		}
	}
	_, holder, name := splitLocation(strings.TrimPrefix(rejected.Location, "body."), ofChild)
	if s == nil || typ == "" || valueHint(holder, name, rejected.Value) != "" { // the latter is the form of another tool
		return nil
	}
	candidates := slices.DeleteFunc(slices.Clone(s.OneOf), func(a *huma.Schema) bool { return resolved(r, a).Type != typ })
	if fields, ok := rejected.Value.(map[string]any); ok && len(candidates) > 1 {
		candidates = slices.DeleteFunc(candidates, func(a *huma.Schema) bool {
			return slices.ContainsFunc(resolved(r, a).Required, func(name string) bool { return fields[name] == nil })
		})
	}
	if len(candidates) != 1 {
		return nil
	}
	return candidates[0]
}

// insideAlternative matches the location of a field that has alternatives, at the start of a longer one.
var insideAlternative = regexp.MustCompile(`^((.*\.)?(selector|publish|route)|backups\.[^.]+)[.\[]`)

// wholeValues moves the errors inside a value with alternatives to that value, because its rest has no meaning.
func wholeValues(wrong []sup.FieldError) []sup.FieldError {
	wrong = slices.Clone(wrong)
	for i, e := range wrong {
		if m := insideAlternative.FindStringSubmatch(e.Location); m != nil {
			wrong[i] = sup.FieldError{Location: m[1]}
		}
	}
	return wrong
}
