package stored

import "reflect"

// Unshare replaces the pointers, slices and maps in the saved fields of the value that state points to by copies.
// Decoding writes through them, and other actors may have the same defaults.
//
// If state points to a pointer, that is usually the actor's whole state, to which its other code refers. It is
// replaced only if replacesRoot is set and its value holds defaults, and nothing but saved data. Unshare then returns
// the former pointer.
func Unshare(state any, replacesRoot bool) (replaced any) {
	root := indirect(state)
	if !root.CanAddr() { // decoding reports that
		return nil
	}
	outer := reflect.ValueOf(state).Elem()
	if replacesRoot && outer.Kind() == reflect.Pointer && !isBlank(root) && !holdsUnsaved(root, 0) {
		replaced, root = root.Addr().Interface(), outer
	}
	c := copier{ReferentOf(root.Addr()): root.Addr()}
	if root.Kind() == reflect.Struct { // its unexported fields are the actor's own business
		c.unshareFields(root, decodesItself(root.Type()))
	} else {
		c.unshare(root, false)
	}
	return replaced
}

// LeadsTo reports whether state is the given pointer, or points to it.
func LeadsTo(state, pointer any) bool {
	root := indirect(state)
	return root.CanAddr() && root.Addr().Interface() == pointer
}

// isBlank reports whether v holds only zero values, and empty maps and slices.
func isBlank(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		for _, field := range v.Fields() {
			if !isBlank(field) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

// A Referent identifies what a pointer, slice or map refers to.
type Referent struct {
	typ    reflect.Type
	addr   any
	length int
}

// ReferentOf returns the referent of a pointer, slice or map.
func ReferentOf(v reflect.Value) Referent {
	r := Referent{typ: v.Type(), addr: v.UnsafePointer()}
	if v.Kind() == reflect.Slice {
		r.length = v.Len()
	}
	return r
}

// A copier maps the referents that enclose the current value to their copies, which ends a cycle.
type copier map[Referent]reflect.Value

// unshare makes the addressable value v refer to copies. custom is set within a type that decodes itself.
func (c copier) unshare(v reflect.Value, custom bool) {
	v = settable(v)
	decodes := decodesItself(v.Type())
	custom = custom || decodes
	switch v.Kind() {
	case reflect.Struct:
		c.unshareFields(v, custom)
		if decodes && isOpaque(v.Type()) {
			c.unshareBuffers(v)
		}
	case reflect.Array:
		for i := range v.Len() {
			c.unshare(v.Index(i), custom)
		}
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(c.copyOf(v.Elem(), custom))
		}
	case reflect.Pointer, reflect.Slice, reflect.Map:
		if !v.IsNil() && !isResource(v.Type()) {
			c.replace(v, custom)
		}
	}
}

func (c copier) unshareFields(v reflect.Value, custom bool) {
	for f, field := range v.Fields() {
		if isEncoded(f) {
			c.unshare(field, custom)
		}
	}
}

// unshareBuffers copies the memory that the unmarshaler of a type such as big.Int reuses.
func (c copier) unshareBuffers(v reflect.Value) {
	for _, field := range v.Fields() {
		if field.Kind() != reflect.Interface && !isResource(field.Type()) {
			c.unshare(field, true)
		}
	}
}

func (c copier) copyOf(v reflect.Value, custom bool) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	c.unshare(own, custom)
	return own
}

// replace makes the pointer, slice or map v refer to a copy.
func (c copier) replace(v reflect.Value, custom bool) {
	r := ReferentOf(v)
	if own, ok := c[r]; ok {
		v.Set(own)
		return
	}
	if !custom { // JSON has a separate value for each of two pointers, but an unmarshaler may build any graph
		defer delete(c, r)
	}
	var own reflect.Value
	switch v.Kind() {
	case reflect.Pointer:
		own = reflect.New(v.Type().Elem())
		c[r] = own
		own.Elem().Set(v.Elem())
		c.unshare(own.Elem(), custom)
	case reflect.Slice:
		own = reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		c[r] = own
		reflect.Copy(own, v)
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			c.unshare(own.Index(i), custom)
		}
	case reflect.Map:
		own = reflect.MakeMapWithSize(v.Type(), v.Len())
		c[r] = own
		for key, value := range v.Seq2() {
			own.SetMapIndex(key, c.copyOf(value, custom))
		}
	}
	v.Set(own)
}

// settable returns the addressable value v in a form that can be set, even if its field is not exported.
func settable(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// isResource reports whether t points to a struct that decoding never writes to, such as a lock or a time zone.
func isResource(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct && isOpaque(t.Elem()) && !decodesItself(t.Elem())
}

// isOpaque reports whether encoding/json sees no field of the struct type t.
func isOpaque(t reflect.Type) bool {
	for f := range t.Fields() {
		if hasEncodedData(f) {
			return false
		}
	}
	return true
}
