package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// typeError is a JSON value of the wrong type. huma keeps only an error's text, so the text starts
// with the value's location.
type typeError struct{ at, why string }

func (m *typeError) Error() string { return m.at + placed + m.why }

// placed ends the place in front of a text.
const placed = "\x00"

// maxLook bounds how many levels of a body are looked through for a typeError: each is read anew.
const maxLook = 50

// findTypeError finds the first value of a body that does not fit into t, where huma's look found nothing wrong; nil when all do.
func findTypeError(data []byte, t reflect.Type, at string, depth int) *typeError {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	err := json.Unmarshal(data, reflect.New(t).Interface())
	if err == nil {
		return nil
	}
	var fields map[string]json.RawMessage
	var items []json.RawMessage
	switch {
	case depth > maxLook:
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
	switch wrong := (*json.UnmarshalTypeError)(nil); {
	case !errors.As(err, &wrong):
		return &typeError{at, err.Error()}
	case t.Kind() == reflect.Int && strings.ContainsAny(string(data), ".eE"):
		return &typeError{at, fmt.Sprintf("%s is not an integer; use digits only", data)}
	}
	return &typeError{at, fmt.Sprintf("%s is too large", data)}
}
