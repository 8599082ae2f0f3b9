package httpclient

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/supnode/supnode/supervisor"
)

// Decode is json.Unmarshal for an answer, which may come from a later release. It ignores unknown fields even in the
// types whose UnmarshalJSON refuses them for the sake of manifests, and accepts unknown kinds of selectors.
func Decode(text []byte, v any) error {
	err := json.Unmarshal(text, v)
	if err == nil || errors.As(err, new(*json.InvalidUnmarshalError)) {
		return err
	}
	if _, failed := DecodeSpec(text, v); failed != nil {
		return err // it names the field
	}
	return nil
}

// DecodeSpec is like Decode, and also returns the locations of what v cannot hold, such as children[0].route.weight.
// v must be a pointer.
func DecodeSpec(text []byte, v any) (unknown []string, err error) {
	var d decoder
	err = d.decode(bytes.TrimSpace(text), reflect.ValueOf(v).Elem(), "")
	return d.unknown, err
}

// NeedsNewerClient returns the error for a manifest that would lose the setting at a location.
func NeedsNewerClient(n supervisor.Name, location string) error {
	return fmt.Errorf("the manifest of %s has a setting that this client does not know (%s); upgrade to a newer client", n, location)
}

// maxLocation bounds the length of a location, and thereby the depth of the recursion.
const maxLocation = 4096

// A decoder takes objects and arrays apart itself, which bypasses their UnmarshalJSON methods.
type decoder struct{ unknown []string }

func (d *decoder) decode(text []byte, v reflect.Value, at string) error {
	isObject, isArray := bytes.HasPrefix(text, []byte("{")), bytes.HasPrefix(text, []byte("["))
	switch t := v.Type(); {
	case len(at) > maxLocation:
		return errors.New("the answer is nested too deeply")
	case string(text) == "null", t == reflect.TypeFor[json.RawMessage]():
	case t == reflect.TypeFor[supervisor.Selector]():
		return d.decodeSelector(text, v.Addr().Interface().(*supervisor.Selector), at)
	case t.Kind() == reflect.Pointer:
		return d.decode(text, allocate(v), at)
	case isObject && (t.Kind() == reflect.Struct || t.Kind() == reflect.Map && t.Key().Kind() == reflect.String):
		return d.decodeObject(text, v, at)
	case isArray && t.Kind() == reflect.Slice:
		return d.decodeArray(text, v, at)
	}
	return json.Unmarshal(text, v.Addr().Interface())
}

func (d *decoder) decodeArray(text []byte, v reflect.Value, at string) error {
	var items []json.RawMessage
	if err := json.Unmarshal(text, &items); err != nil {
		return err
	}
	v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
	for i, item := range items {
		if err := d.decode(item, v.Index(i), fmt.Sprintf("%s[%d]", at, i)); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) decodeObject(text []byte, v reflect.Value, at string) error {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(text, &members); err != nil {
		return err
	}
	if err := json.Unmarshal([]byte("{}"), v.Addr().Interface()); err != nil { // makes a map, or sets defaults
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		location := strings.TrimPrefix(at+"."+name, ".")
		var err error
		if v.Kind() == reflect.Map {
			value := reflect.New(v.Type().Elem()).Elem()
			err = d.decode(members[name], value, location)
			v.SetMapIndex(reflect.ValueOf(name).Convert(v.Type().Key()), value)
		} else if field, known := fieldOf(v, name); known {
			err = d.decode(members[name], field, location)
		} else {
			d.unknown = append(d.unknown, location)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// decodeSelector gives a selector of an unknown kind its text as Kind, which can be shown but passes no validation.
func (d *decoder) decodeSelector(text []byte, s *supervisor.Selector, at string) error {
	if json.Unmarshal(text, s) == nil {
		return nil
	}
	d.unknown = append(d.unknown, at)
	if !bytes.HasPrefix(text, []byte("{")) {
		return json.Unmarshal(text, &s.Kind)
	}
	type fields supervisor.Selector        // without its methods
	_ = json.Unmarshal(text, (*fields)(s)) // a field of another type stays empty
	switch {
	case s.Node != "":
		s.Kind = supervisor.SelectNode
	case s.Custom != "":
		s.Kind = supervisor.SelectCustom
	default:
		compact, err := json.Marshal(json.RawMessage(text))
		s.Kind = supervisor.SelectorKind(compact)
		return err
	}
	return nil
}

// fieldOf returns the field of a struct that has a name in JSON.
func fieldOf(v reflect.Value, name string) (_ reflect.Value, known bool) {
	index, known := fieldIndexes(v.Type())[strings.ToLower(name)]
	for _, i := range index {
		if !v.CanSet() && v.Kind() == reflect.Pointer { // it is embedded and not exported
			return v, false
		}
		v = allocate(v).Field(i)
	}
	return v, known
}

var indexesByType sync.Map // caches fieldIndexes

func fieldIndexes(t reflect.Type) map[string][]int {
	if cached, ok := indexesByType.Load(t); ok {
		return cached.(map[string][]int)
	}
	indexes := map[string][]int{}
	for _, f := range reflect.VisibleFields(t) {
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if !f.IsExported() || tag == "-" || f.Anonymous && tag == "" {
			continue
		}
		name := strings.ToLower(cmp.Or(tag, f.Name))
		if other, taken := indexes[name]; !taken || len(f.Index) < len(other) {
			indexes[name] = f.Index
		}
	}
	indexesByType.Store(t, indexes)
	return indexes
}

// allocate returns v or, if it is a pointer, its target, which it creates if necessary.
func allocate(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		v.Set(reflect.New(v.Type().Elem()))
	}
	return reflect.Indirect(v)
}
