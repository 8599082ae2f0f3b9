package format

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
)

// Holder is a value that contains other values in encoded form, such as JSON. Needs inspects them;
// For does not change them.
type Holder interface {
	// Held returns the contained value, or nil, and its location.
	Held() (place string, v any)
}

// field is a struct field that was added after version 1 or may contain such a field.
type field struct {
	index    int
	name     string // user-facing name; empty if there is none
	label    string // name, or the Go field name
	since    int    // 0 = present since version 1
	optional bool
	deep     bool // contains a versioned field
	holds    bool // there may be a Holder in it
}

// Per-type caches. plans holds a struct's versioned fields (map[reflect.Type][]field). late and
// holding record whether a type contains a versioned field or a Holder (map[reflect.Type]bool).
var plans, late, holding sync.Map

// For returns v, or a copy without the fields that are newer than version. Every rolling upgrade
// needs it, as do the entries of a cluster at an earlier version.
func For(v any, version int) any {
	if version >= Version || v == nil || !has(reflect.TypeOf(v), &late, isLate) {
		return v
	}
	return trim(reflect.ValueOf(v), version).Interface()
}

// Needs returns the version required to read v and the location of the field that requires it. The
// location is empty for version 1.
func Needs(v any) (version int, place string) {
	if v == nil {
		return 1, ""
	}
	return needs(reflect.ValueOf(v), "")
}

// plan returns the versioned fields of a struct type.
func plan(t reflect.Type) []field {
	if p, ok := plans.Load(t); ok {
		return p.([]field)
	}
	var all []field
	for i := range t.NumField() {
		f := t.Field(i)
		if !f.IsExported() {
			continue
		}
		w := field{
			index: i, name: name(f), label: cmp.Or(name(f), f.Name), deep: has(f.Type, &late, isLate),
			holds: has(f.Type, &holding, isHolder),
		}
		if tag, ok := f.Tag.Lookup("since"); ok {
			number, rest, _ := strings.Cut(tag, ",")
			n, err := strconv.Atoi(number)
			if err != nil || n < 2 || n > Version || rest != "" && rest != "optional" {
				panic(fmt.Sprintf("format: %s.%s has the tag since:%q", t, f.Name, tag))
			}
			w.since, w.optional = n, rest == "optional"
		}
		if w.since > 0 || w.deep || w.holds {
			all = append(all, w)
		}
	}
	plans.Store(t, all)
	return all
}

// name returns a field's name in manifests and responses, or "".
func name(f reflect.StructField) string {
	if n, _, _ := strings.Cut(f.Tag.Get("json"), ","); n != "" && n != "-" {
		return n
	}
	return ""
}

// isLate and isHolder are predicates for has.
func isLate(_ reflect.Type, f *reflect.StructField) bool {
	if f == nil {
		return false
	}
	_, late := f.Tag.Lookup("since")
	return late
}

func isHolder(t reflect.Type, f *reflect.StructField) bool {
	return f == nil && t.Implements(reflect.TypeFor[Holder]())
}

// has reports whether a type or any type nested in it matches.
func has(t reflect.Type, known *sync.Map, is func(reflect.Type, *reflect.StructField) bool) bool {
	if found, ok := known.Load(t); ok {
		return found.(bool)
	}
	seen := map[reflect.Type]bool{}
	var look func(reflect.Type) bool
	look = func(t reflect.Type) bool {
		if seen[t] {
			return false
		}
		seen[t] = true
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			return look(t.Elem())
		case reflect.Struct:
			if is(t, nil) {
				return true
			}
			for i := range t.NumField() {
				if f := t.Field(i); f.IsExported() && (is(t, &f) || look(f.Type)) {
					return true
				}
			}
		}
		return false
	}
	found := look(t)
	known.Store(t, found)
	return found
}

// trim copies what it changes and shares the rest.
func trim(v reflect.Value, version int) reflect.Value {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || !has(v.Type().Elem(), &late, isLate) {
			return v
		}
		p := reflect.New(v.Type().Elem())
		p.Elem().Set(trim(v.Elem(), version))
		return p
	case reflect.Slice:
		if v.Len() == 0 || !has(v.Type().Elem(), &late, isLate) {
			return v
		}
		s := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			s.Index(i).Set(trim(v.Index(i), version))
		}
		return s
	case reflect.Map:
		if v.Len() == 0 || !has(v.Type().Elem(), &late, isLate) {
			return v
		}
		m := reflect.MakeMapWithSize(v.Type(), v.Len())
		for it := v.MapRange(); it.Next(); {
			m.SetMapIndex(it.Key(), trim(it.Value(), version))
		}
		return m
	case reflect.Struct:
		s := reflect.New(v.Type()).Elem()
		s.Set(v)
		for _, f := range plan(v.Type()) {
			if f.since > version {
				s.Field(f.index).SetZero()
			} else if f.deep {
				s.Field(f.index).Set(trim(v.Field(f.index), version))
			}
		}
		return s
	}
	return v
}

func needs(v reflect.Value, at string) (version int, place string) {
	version = 1
	more := func(n int, where string) {
		if n > version {
			version, place = n, where
		}
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			more(needs(v.Elem(), at))
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && version < Version; i++ {
			more(needs(v.Index(i), fmt.Sprintf("%s[%d]", at, i)))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			more(needs(it.Value(), join(at, fmt.Sprint(it.Key()))))
		}
	case reflect.Struct:
		for _, f := range plan(v.Type()) {
			in := v.Field(f.index)
			if in.IsZero() {
				continue
			}
			if !f.optional {
				more(f.since, join(at, f.label))
			}
			if f.deep || f.holds {
				more(needs(in, join(at, f.name)))
			}
		}
		if h, ok := v.Interface().(Holder); ok {
			if where, held := h.Held(); held != nil {
				more(needs(reflect.ValueOf(held), join(at, where)))
			}
		}
	}
	return version, place
}

func join(at, name string) string {
	if at == "" || name == "" {
		return at + name
	}
	return at + "." + name
}
