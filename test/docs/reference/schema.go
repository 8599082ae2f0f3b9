// Package reference is an implementation detail that writes the references of the commands and of the
// HTTP API as Markdown. The site and the packages include them, and the repository does not.
package reference

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Schema is the part of a JSON Schema that the references cover.
type Schema struct {
	Ref         string `json:"$ref"`
	Type        any
	Description string
	Enum        []any
	Default     any
	Minimum     *float64
	Maximum     *float64
	Items       *Schema
	Properties  map[string]*Schema
	Required    []string
	AllOf       []*Schema
	OneOf       []*Schema
	AnyOf       []*Schema
	Additional  any `json:"additionalProperties"`
	Pattern     string
}

// Name returns a human-readable type name.
func (s *Schema) Name() string {
	if s == nil {
		return "anything"
	}
	kinds := func(of []*Schema) string {
		var all []string
		for _, o := range of {
			all = append(all, o.Name())
		}
		return strings.Join(slices.Compact(all), " or ")
	}
	switch {
	case s.Ref != "":
		n := s.Ref[strings.LastIndex(s.Ref, "/")+1:]
		return fmt.Sprintf("[%s](#%s)", n, strings.ToLower(n))
	case len(s.AllOf) > 0:
		return s.AllOf[0].Name()
	case len(s.OneOf) > 0:
		return kinds(s.OneOf)
	case len(s.AnyOf) > 0:
		return kinds(s.AnyOf)
	case len(s.Enum) > 0:
		var all []string
		for _, e := range s.Enum {
			all = append(all, fmt.Sprintf("`%v`", e))
		}
		return strings.Join(all, ", ")
	case s.Items != nil:
		return "list of " + s.Items.Name()
	case strings.HasPrefix(s.Pattern, "^(infinity|"):
		return "duration"
	}
	switch k := s.Type.(type) {
	case string:
		return k
	case []any:
		for _, one := range k {
			if one != "null" {
				return fmt.Sprint(one)
			}
		}
	}
	return "anything"
}

// limits describes the default and bounds.
func (s *Schema) limits() string {
	var all []string
	if s != nil && s.Default != nil {
		all = append(all, fmt.Sprintf("default `%v`", s.Default))
	}
	if s != nil && s.Minimum != nil && !s.unsigned() {
		all = append(all, fmt.Sprintf("at least %v", *s.Minimum))
	}
	if s != nil && s.Maximum != nil {
		all = append(all, "at most "+strconv.FormatFloat(*s.Maximum, 'f', -1, 64))
	}
	return strings.Join(all, ", ")
}

func (s *Schema) unsigned() bool {
	return s.Name() == "integer" && s.Minimum != nil && *s.Minimum == 0
}

// kind is the name of the type, with the lower bound of an unsigned integer.
func (s *Schema) kind() string {
	if s.unsigned() {
		return "unsigned"
	}
	return s.Name()
}
