package supervisor

import (
	"reflect"
	"slices"
	"strings"
)

// A specField is a field of Spec or ChildSpec, with what its tags declare.
type specField struct {
	index  int
	name   string // in JSON
	change string // "set", "-", or empty for the default
	sub    bool   // a sub-supervisor may have it
}

var childFields, supervisorFields = fieldsOf[ChildSpec](), fieldsOf[Spec]()

func fieldsOf[T any]() (fields []specField) {
	for f := range reflect.TypeFor[T]().Fields() {
		fields = append(fields, specField{
			index: f.Index[0], name: jsonName(f), change: f.Tag.Get("change"), sub: f.Tag.Get("sub") == "true",
		})
	}
	return fields
}

// adoptedFields are the fields of a child that change without a restart. Apply stores the changes in
// this order, in which released versions put update last.
var adoptedFields = func() []specField {
	fields := slices.DeleteFunc(slices.Clone(childFields), func(f specField) bool { return f.change != "set" || f.name == "-" })
	i := slices.IndexFunc(fields, func(f specField) bool { return f.name == "update" })
	return slices.Concat(fields[:i], fields[i+1:], fields[i:i+1])
}()

// isUnset reports whether a field is absent. An empty map or list is, because the log omits it.
func isUnset(v reflect.Value) bool {
	if k := v.Kind(); k == reflect.Map || k == reflect.Slice {
		return v.Len() == 0
	}
	return v.IsZero()
}

// sameValue compares two values of a field. It avoids DeepEqual where it can, because a manifest can
// have many children.
func sameValue(a, b reflect.Value) bool {
	switch {
	case a.Kind() == reflect.String:
		return a.String() == b.String()
	case isUnset(a) || isUnset(b):
		return isUnset(a) == isUnset(b)
	case a.Kind() == reflect.Pointer && a.Elem().CanInt():
		return a.Elem().Int() == b.Elem().Int()
	}
	return reflect.DeepEqual(a.Interface(), b.Interface())
}

// shownFields pairs the index of each field of ChildSpec with that of its mirror in ChildInfo.
var shownFields = func() (pairs [][2]int) {
	for f := range reflect.TypeFor[ChildSpec]().Fields() {
		if shown, ok := reflect.TypeFor[ChildInfo]().FieldByName(f.Name); ok && shown.Type == f.Type {
			pairs = append(pairs, [2]int{f.Index[0], shown.Index[0]})
		}
	}
	return pairs
}()

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}
