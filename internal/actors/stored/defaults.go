package stored

import (
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"unique"
)

// Defaults is the value over which an actor decodes its checkpoint. The zero Defaults suits no type.
type Defaults struct {
	of      reflect.Type
	encoded unique.Handle[string] // shared, because all actors of a behavior tend to have the same; zero for a zero value
	// prepared has only the pointers that encoding/json could not create, or is nil if the defaults have none.
	prepared *reflect.Value
}

// DefaultsOf returns the current value of state as its defaults.
func DefaultsOf(state any) Defaults {
	v := indirect(state)
	d := ZeroDefaults(state)
	if !v.IsValid() || v.IsZero() {
		return d
	}
	if encoded, err := json.Marshal(state); err == nil { // otherwise Checkpoint reports the error
		d.encoded = unique.Make(string(encoded))
	}
	if isPrepared(v, 0) {
		d.prepared = new(reflect.New(v.Type()).Elem())
		prepareLike(*d.prepared, v, 0)
	}
	return d
}

// ZeroDefaults returns the zero value of the type of state as its defaults.
func ZeroDefaults(state any) Defaults {
	t := reflect.TypeOf(state)
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return Defaults{of: t}
}

// Suit reports whether d has the type of state.
func (d Defaults) Suit(state any) bool { return d.of != nil && d.of == ZeroDefaults(state).of }

// HasValues reports whether d differs from the zero value of its type.
func (d Defaults) HasValues() bool { return d.encoded != unique.Handle[string]{} }

// Reset returns the encoded fields of the value that state points to to d.
func (d Defaults) Reset(state any) {
	encoded := []byte("{}")
	if d.HasValues() {
		encoded = []byte(d.encoded.Value())
	}
	clearMerged(reflect.ValueOf(state), encoded, true)
	if v := indirect(state); d.prepared != nil && v.CanAddr() && v.Type() == d.prepared.Type() {
		prepareLike(v, *d.prepared, 0)
	}
	if d.HasValues() {
		_ = json.Unmarshal(encoded, state) // the checkpoint that follows has the same type, and reports the error
	}
}

// clearMerged empties the maps and slices within v that encoded has, because encoding/json would merge their
// elements with the decoded ones. If absent is set, it also zeroes the fields that encoded lacks.
func clearMerged(v reflect.Value, encoded []byte, absent bool) {
	for (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && !v.IsNil() {
		v = v.Elem()
	}
	if !v.IsValid() || v.IsZero() || decodesItself(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Map:
		if v.CanSet() && v.Len() > 0 {
			v.Set(reflect.MakeMap(v.Type()))
		}
	case reflect.Slice:
		if v.CanSet() && v.Len() > 0 && v.Type().Elem().Kind() != reflect.Interface { // those may be prepared
			clearElements(v, encoded)
		}
	case reflect.Array:
		var elements []json.RawMessage
		_ = json.Unmarshal(encoded, &elements) // decoding reports a value of another type
		for i := range min(v.Len(), len(elements)) {
			clearMerged(v.Index(i), elements[i], absent)
		}
	case reflect.Struct:
		clearMergedFields(v, encoded, absent)
	}
}

// clearElements empties a slice. If init has set fields in its elements that are not saved, such as a connection,
// it keeps as many elements as encoded has, and zeroes only their saved fields.
func clearElements(v reflect.Value, encoded []byte) {
	if !holdsUnsaved(v, 0) && !isPrepared(v, 0) {
		v.SetZero()
		return
	}
	var elements []json.RawMessage
	_ = json.Unmarshal(encoded, &elements) // decoding reports a value of another type
	n := min(v.Len(), len(elements))
	v.Set(v.Slice3(0, n, n))
	for i := range n {
		clearMerged(v.Index(i), elements[i], true)
	}
}

// holdsUnsaved reports whether v has a nonzero field that encoding/json would leave in place.
func holdsUnsaved(v reflect.Value, depth int) bool {
	if !v.IsValid() || depth == maxPreparedDepth || decodesItself(v.Type()) {
		return false
	}
	switch v.Kind() {
	case reflect.Pointer:
		return holdsUnsaved(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if holdsUnsaved(v.Index(i), depth+1) {
				return true
			}
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if !field.IsZero() && (!isEncoded(f) || holdsUnsaved(field, depth+1)) {
				return true
			}
		}
	}
	return false
}

func clearMergedFields(v reflect.Value, encoded []byte, absent bool) {
	var members map[string]json.RawMessage
	if json.Unmarshal(encoded, &members) != nil {
		return
	}
	for f, field := range v.Fields() {
		if !isEncoded(f) {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		member, present := lookUp(members, cmp.Or(name, f.Name))
		switch {
		case f.Anonymous && name == "" && reflect.Indirect(field).Kind() == reflect.Struct:
			clearMerged(field, encoded, absent)
		case present:
			clearMerged(field, member, absent)
		case !absent:
		case field.Kind() == reflect.Struct && hasExportedFields(field.Type()):
			clearMerged(field, []byte("{}"), true) // its unexported fields stay
		case field.CanSet() && field.Type().PkgPath() != "sync": // a lock may be held
			field.SetZero()
		}
	}
}

// lookUp finds a member of an object as encoding/json does, which prefers the exact case.
func lookUp(members map[string]json.RawMessage, name string) (json.RawMessage, bool) {
	if member, ok := members[name]; ok {
		return member, true
	}
	for key, member := range members {
		if strings.EqualFold(key, name) {
			return member, true
		}
	}
	return nil, false
}

// hasExportedFields reports whether encoding/json decodes the struct type t field by field.
func hasExportedFields(t reflect.Type) bool { return !isOpaque(t) && !decodesItself(t) }
