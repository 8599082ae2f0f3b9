package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/supnode/supnode/internal/manifest/yamlfile"
)

// typeError is a JSON value of the wrong type. huma keeps only an error's text, so the text starts
// with the value's location.
type typeError struct{ at, why string }

func (m *typeError) Error() string { return m.at + locationSeparator + m.why }

// locationSeparator separates the location from the message.
const locationSeparator = "\x00"

// maxTypeErrorDepth bounds the search for a typeError, because each level is parsed again.
const maxTypeErrorDepth = 50

// findTypeError returns the first value in a body that passed huma's validation but does not decode
// into t, or nil.
func findTypeError(data []byte, t reflect.Type, at string, depth int) *typeError {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	decoded := reflect.New(t).Interface()
	err := json.Unmarshal(data, decoded)
	if err == nil {
		return nil
	}
	var fields map[string]json.RawMessage
	var items []json.RawMessage
	switch {
	case depth > maxTypeErrorDepth:
	case t.Kind() == reflect.Struct && json.Unmarshal(data, &fields) == nil:
		for i := range t.NumField() {
			name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
			if value, there := fields[name]; there {
				if m := findTypeError(value, t.Field(i).Type, strings.TrimPrefix(at+"."+name, "."), depth+1); m != nil {
					return m
				}
			}
		}
	case t.Kind() == reflect.Slice && json.Unmarshal(data, &items) == nil:
		for i, item := range items {
			if m := findTypeError(item, t.Elem(), fmt.Sprintf("%s[%d]", at, i), depth+1); m != nil {
				return m
			}
		}
	}
	if d, ok := decoded.(yamlfile.Defaulted); ok {
		if field, why := d.Named(); why != "" {
			return &typeError{at + "." + field, why}
		}
	}
	switch wrong := (*json.UnmarshalTypeError)(nil); {
	case !errors.As(err, &wrong):
		return &typeError{at, err.Error()}
	case t.Kind() == reflect.Int && strings.ContainsAny(string(data), ".eE"):
		return &typeError{at, fmt.Sprintf("%s is not an integer; use digits only", data)}
	}
	return &typeError{at, fmt.Sprintf("%s is too large", data)}
}
