// Package fill is an implementation detail that builds values in which every field is set, for tests
// that must notice a new field.
package fill

import "reflect"

// All sets every exported field that is reachable from ptr. Strings and byte slices are set to text,
// and other slices and maps get one element. A recursive type is nested twice.
func All(ptr any, text string) { set(reflect.ValueOf(ptr).Elem(), text, map[reflect.Type]int{}) }

func set(v reflect.Value, text string, depth map[reflect.Type]int) {
	t := v.Type()
	element := func(t reflect.Type) reflect.Value {
		e := reflect.New(t).Elem()
		set(e, text, depth)
		return e
	}
	switch {
	case v.CanInt():
		v.SetInt(1 << (t.Bits() - 2))
	case v.CanUint():
		v.SetUint(1 << (t.Bits() - 2))
	case v.CanFloat():
		v.SetFloat(1.1)
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(text)
	case t.Kind() == reflect.Struct:
		depth[t]++
		for f, field := range v.Fields() {
			if f.IsExported() {
				set(field, text, depth)
			}
		}
		depth[t]--
	case depth[t.Elem()] >= 2:
	case t.Kind() == reflect.Pointer:
		v.Set(element(t.Elem()).Addr())
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(element(t.Key()), element(t.Elem()))
	case t.Elem().Kind() == reflect.Uint8:
		v.SetBytes([]byte(text))
	default:
		v.Set(reflect.Append(v, element(t.Elem())))
	}
}
