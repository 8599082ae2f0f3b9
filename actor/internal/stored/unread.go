package stored

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// maxProbes bounds the keys that unreadKeys tests, each of which costs a decoding. Only a type that
// rewrites the keys of a map loses more names than that.
const maxProbes = 128

// unreadKeys returns the names of the keys, at any depth, that were ignored when encoded was decoded
// into state.
//
// Reflection cannot tell what an UnmarshalJSON method reads. The candidates are therefore the keys that
// disappear when state is encoded again. One that was migrated, or omitted as empty, is told apart by
// changing its value, which changes the result of decoding.
func unreadKeys(encoded []byte, state any) (unread []string) {
	again, _ := json.Marshal(state) // after an error every key is a candidate
	if bytes.Equal(again, encoded) {
		return nil
	}
	before, after := parse(encoded), parse(again)
	missing := map[string][]map[string]any{}
	findMissing(before, after, missing)
	original, ok := decodeLike(state, before)
	if !ok {
		return nil // a zero value of the type cannot be probed
	}
	names := slices.Sorted(maps.Keys(missing))
	for _, name := range names[:min(len(names), maxProbes)] {
		objects, changed := missing[name], false
		values := make([]any, len(objects))
		for i, o := range objects {
			values[i] = o[name]
			o[name] = alter(o[name])
			changed = changed || !reflect.DeepEqual(o[name], values[i])
		}
		if probed, ok := decodeLike(state, before); changed && ok && reflect.DeepEqual(probed, original) {
			unread = append(unread, name)
		}
		for i, o := range objects {
			o[name] = values[i]
		}
	}
	return unread
}

func parse(encoded []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(encoded))
	d.UseNumber()
	_ = d.Decode(&tree) // tree stays nil
	return tree
}

// findMissing adds the objects of before to missing, under each of their keys that after lacks.
func findMissing(before, after any, missing map[string][]map[string]any) {
	switch before := before.(type) {
	case map[string]any:
		object, _ := after.(map[string]any)
		folded := make(map[string]any, len(object)) // encoding/json ignores the case of field names
		for key, value := range object {
			folded[strings.ToLower(key)] = value
		}
		for key, value := range before {
			kept, ok := object[key]
			if !ok {
				kept, ok = folded[strings.ToLower(key)]
			}
			if ok {
				findMissing(value, kept, missing)
			} else {
				missing[key] = append(missing[key], before)
			}
		}
	case []any:
		list, _ := after.([]any)
		for i := range min(len(before), len(list)) {
			findMissing(before[i], list[i], missing)
		}
	}
}

// alter returns a copy of a JSON value in which every boolean, number and string differs.
func alter(value any) any {
	switch v := value.(type) {
	case bool:
		return !v
	case string:
		return v + "x"
	case json.Number:
		if f, _ := v.Float64(); f == 0 {
			return json.Number("1")
		}
		return json.Number("0")
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = alter(v[i])
		}
		return list
	case map[string]any:
		object := make(map[string]any, len(v))
		for key := range v {
			object[key] = alter(v[key])
		}
		return object
	}
	return value
}

// decodeLike decodes tree into a new value of the type that state points to.
func decodeLike(state, tree any) (value any, ok bool) {
	defer func() { _ = recover() }() // an UnmarshalJSON method may not expect a zero receiver or altered values
	encoded, err := json.Marshal(tree)
	value = reflect.New(reflect.TypeOf(state).Elem()).Interface()
	return value, err == nil && json.Unmarshal(encoded, value) == nil
}
