package supervisor

import "reflect"

// Clone returns a deep copy of c.
func (c ChildSpec) Clone() ChildSpec {
	unshare(reflect.ValueOf(&c).Elem())
	return c
}

// Clone returns a deep copy of s.
func (s Spec) Clone() Spec {
	unshare(reflect.ValueOf(&s).Elem())
	return s
}

// unshare replaces every pointer, slice and map that is reachable from v with a copy.
func unshare(v reflect.Value) {
	switch k := v.Kind(); {
	case k == reflect.Struct:
		for i := range v.NumField() {
			unshare(v.Field(i))
		}
	case k != reflect.Pointer && k != reflect.Slice && k != reflect.Map, v.IsNil():
	case k == reflect.Pointer:
		v.Set(deepCopy(v.Elem()).Addr())
	case k == reflect.Slice:
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(own, v)
		if v.Type().Elem().Kind() != reflect.Uint8 {
			for i := range own.Len() {
				unshare(own.Index(i))
			}
		}
		v.Set(own)
	default:
		own := reflect.MakeMapWithSize(v.Type(), v.Len())
		for it := v.MapRange(); it.Next(); {
			own.SetMapIndex(it.Key(), deepCopy(it.Value()))
		}
		v.Set(own)
	}
}

func deepCopy(v reflect.Value) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	unshare(own)
	return own
}
