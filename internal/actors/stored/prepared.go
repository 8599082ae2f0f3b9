package stored

import "reflect"

// maxPreparedDepth ends the search in a cyclic value.
const maxPreparedDepth = 16

// isPrepared reports whether v holds a pointer that encoding/json decodes into but could not create, such as one in an
// interface.
func isPrepared(v reflect.Value, depth int) bool {
	if depth == maxPreparedDepth {
		return false
	}
	switch v.Kind() {
	case reflect.Interface:
		return v.Elem().Kind() == reflect.Pointer
	case reflect.Pointer:
		return isPrepared(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if isPrepared(v.Index(i), depth+1) {
				return true
			}
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if isEncoded(f) && (isHiddenPointer(f, field) || isPrepared(field, depth+1)) {
				return true
			}
		}
	}
	return false
}

// isHiddenPointer reports whether an encoded field is an embedded pointer to an unexported type, and is set.
func isHiddenPointer(f reflect.StructField, field reflect.Value) bool {
	return !f.IsExported() && field.Kind() == reflect.Pointer && !field.IsNil()
}

// prepareLike gives the addressable value v the pointers for which model is prepared, with the same types. New ones
// point to zero values.
func prepareLike(v, model reflect.Value, depth int) {
	if !isPrepared(model, depth) {
		return
	}
	switch v = settable(v); v.Kind() {
	case reflect.Interface:
		t := model.Elem().Type()
		if v.IsNil() || v.Elem().Type() != t || v.Elem().IsNil() {
			v.Set(reflect.New(t.Elem()))
		}
		prepareLike(v.Elem().Elem(), model.Elem().Elem(), depth+1)
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		prepareLike(v.Elem(), model.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		if missing := model.Len() - v.Len(); missing > 0 {
			v.Set(reflect.AppendSlice(v, reflect.MakeSlice(v.Type(), missing, missing)))
		}
		for i := range model.Len() {
			prepareLike(v.Index(i), model.Index(i), depth+1)
		}
	case reflect.Struct:
		for f, field := range model.Fields() {
			own := v.FieldByIndex(f.Index)
			if !isEncoded(f) {
				continue
			}
			if isHiddenPointer(f, field) && own.IsNil() {
				settable(own).Set(reflect.New(f.Type.Elem()))
			}
			prepareLike(own, field, depth+1)
		}
	}
}
