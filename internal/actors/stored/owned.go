package stored

import (
	"fmt"
	"reflect"
)

// This file serves entities, whose state the runtime owns.

// CheckFields returns an error if values of type t have a field that JSON would drop, unless its tag is "-".
func CheckFields(t reflect.Type) (err error) {
	visitTypes(t, map[reflect.Type]bool{}, func(t reflect.Type) bool {
		if t.Kind() != reflect.Struct || decodesItself(t) {
			return !decodesItself(t)
		}
		for f := range t.Fields() {
			hiddenPointer := !f.IsExported() && f.Type.Kind() == reflect.Pointer
			if err == nil && f.Name != "_" && f.Tag.Get("json") != "-" && (!isEncoded(f) || hiddenPointer) {
				err = fmt.Errorf("the field %s of %s is not exported, so it would be lost after each handler", f.Name, t)
			}
		}
		return true
	})
	return err
}

// HoldsMaps reports whether a value of type t can have a map that AllocateMaps would allocate.
func HoldsMaps(t reflect.Type) (found bool) {
	visitTypes(t, map[reflect.Type]bool{}, func(t reflect.Type) bool {
		found = found || t.Kind() == reflect.Map
		return true
	})
	return found
}

// visitTypes calls enter for t and, unless that returns false, for the types of its elements and saved fields.
func visitTypes(t reflect.Type, seen map[reflect.Type]bool, enter func(reflect.Type) bool) {
	if seen[t] || !enter(t) {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		visitTypes(t.Elem(), seen, enter)
	case reflect.Struct:
		for f := range t.Fields() {
			if isEncoded(f) {
				visitTypes(f.Type, seen, enter)
			}
		}
	}
}

// AllocateMaps replaces a nil map by an empty one, in the value that state points to and in all its structs. Nothing
// else may share that value.
func AllocateMaps(state any) { allocator{}.allocate(reflect.ValueOf(state).Elem(), true) }

// An allocator holds the referents that it has visited, because an unmarshaler can build a cycle.
type allocator map[Referent]bool

func (seen allocator) allocate(v reflect.Value, isField bool) {
	switch v.Kind() {
	case reflect.Struct:
		for f, field := range v.Fields() {
			if isEncoded(f) {
				seen.allocate(field, true)
			}
		}
	case reflect.Pointer:
		if seen.enters(v) {
			seen.allocate(v.Elem(), false)
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Array || seen.enters(v) {
			for i := range v.Len() {
				seen.allocate(v.Index(i), false)
			}
		}
	case reflect.Map:
		if v.IsNil() && isField {
			v.Set(reflect.MakeMap(v.Type()))
		} else if seen.enters(v) {
			element := reflect.New(v.Type().Elem()).Elem()
			for key, value := range v.Seq2() {
				element.Set(value)
				seen.allocate(element, false)
				v.SetMapIndex(key, element)
			}
		}
	}
}

// enters reports whether the pointer, slice or map v refers to values that may hold structs and are not visited yet.
func (seen allocator) enters(v reflect.Value) bool {
	switch v.Type().Elem().Kind() {
	case reflect.Struct, reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		if r := ReferentOf(v); !v.IsNil() && !seen[r] {
			seen[r] = true
			return true
		}
	}
	return false
}
