package compose

import (
	"encoding/json"
	"reflect"
	"slices"
)

// object is a JSON object that keeps the order of its fields, so that a manifest reads well.
type object []field

type field struct {
	name  string
	value any
}

// put sets a field.
func (o *object) put(name string, value any) {
	if i := slices.IndexFunc(*o, func(f field) bool { return f.name == name }); i >= 0 {
		(*o)[i].value = value
	} else {
		*o = append(*o, field{name, value})
	}
}

// set is put unless the value is zero or empty.
func (o *object) set(name string, value any) {
	if v := reflect.ValueOf(value); !v.IsZero() && (v.Kind() != reflect.Slice && v.Kind() != reflect.Map || v.Len() > 0) {
		o.put(name, value)
	}
}

// merge puts the fields of an extension. Objects are merged, and null removes a field.
func (o *object) merge(fields map[string]any) {
	for _, name := range sortedKeys(fields) {
		var old object
		if i := slices.IndexFunc(*o, func(f field) bool { return f.name == name }); i >= 0 {
			old, _ = (*o)[i].value.(object)
		}
		if inner, isObject := fields[name].(map[string]any); isObject && old != nil {
			old.merge(inner)
			o.put(name, old)
		} else {
			o.put(name, fields[name])
		}
	}
	*o = slices.DeleteFunc(*o, func(f field) bool { return f.value == nil })
}

// MarshalJSON implements json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) {
	text := []byte("{")
	for i, f := range o {
		pair, err := json.Marshal(map[string]any{f.name: f.value})
		if err != nil {
			return nil, err
		}
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, pair[1:len(pair)-1]...)
	}
	return append(text, '}'), nil
}
