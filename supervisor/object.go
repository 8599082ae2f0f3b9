package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// An object is a JSON object being decoded into a struct. It reports one error per invalid field.
type object struct {
	v      *validator
	at     string
	fields map[string]json.RawMessage
	bad    map[string]bool // fields with a type error

	roots roots
}

// object parses raw as a JSON object, and reports the message want if it is another type.
func (v *validator) object(at string, raw json.RawMessage, want string) (*object, bool) {
	raw = bytes.TrimSpace(raw)
	if len(raw) == 0 || raw[0] != '{' {
		v.add(at, "%s", want)
		return nil, false
	}
	o := &object{v: v, at: at, bad: map[string]bool{}}
	if err := json.Unmarshal(raw, &o.fields); err != nil {
		v.add(at, "invalid JSON: %s", err)
		return nil, false
	}
	return o, true
}

// given reports whether a field is present and not null.
func (o *object) given(name string) bool {
	raw := o.fields[name]
	return len(raw) > 0 && string(raw) != "null"
}

func (o *object) wrong(name, format string, args ...any) {
	o.v.add(o.at+"."+name, format, args...)
}

// typeError reports a field of the wrong type.
func (o *object) typeError(name, kind string) {
	o.bad[name] = true
	o.wrong(name, "must be %s", kind)
}

// fill decodes the object into a struct tagged like ExecArgs and rejects unknown fields. of names
// the object in messages.
func (o *object) fill(of string, into any) {
	s := reflect.ValueOf(into).Elem()
	known := make([]string, s.NumField())
	for i := range known {
		f := s.Type().Field(i)
		known[i], _, _ = strings.Cut(f.Tag.Get("json"), ",")
		if o.given(known[i]) {
			o.read(known[i], f.Tag, s.Field(i).Addr().Interface())
		}
	}
	last := len(known) - 1
	for _, name := range sortedKeys(o.fields) {
		if !slices.Contains(known, name) {
			o.v.addKind(UnknownField, o.at+"."+name, "unknown field %q; %s accepts %s and %s",
				name, of, strings.Join(known[:last], ", "), known[last])
		}
	}
}

// read decodes one field.
func (o *object) read(name string, tag reflect.StructTag, into any) {
	raw, want := o.fields[name], tag.Get("want")
	switch p := into.(type) {
	case **Liveness:
		*p = o.liveness(raw)
	case **Limits:
		*p = o.limits(raw)
	case **Ready:
		*p = o.ready(raw)
	case *map[string]File:
		*p = o.files()
	case *[]string:
		*p = o.list(name, want, raw)
	case *map[string]string:
		var values map[string]json.RawMessage
		o.decode(name, "an object of strings, such as {NAME: value}", &values)
		*p = make(map[string]string, len(values))
		for _, key := range sortedKeys(values) {
			(*p)[key] = o.text(name+"."+key, values[key])
		}
	case *string:
		switch {
		case tag.Get("text") != "":
			*p = o.text(name, raw)
		case name == "command" && raw[0] == '[':
			o.typeError(name, "a string; put the program's arguments in args")
		default:
			o.decode(name, cmp.Or(want, "a string"), p)
		}
	default:
		o.decode(name, cmp.Or(want, kinds[reflect.TypeOf(into).Elem()]), into)
	}
}

// kinds describes the expected value of each field type.
var kinds = map[reflect.Type]string{
	reflect.TypeFor[int]():        "a whole number",
	reflect.TypeFor[float64]():    "a number, such as 0.5",
	reflect.TypeFor[bool]():       "true or false",
	reflect.TypeFor[*bool]():      "true or false",
	reflect.TypeFor[*string]():    "a string",
	reflect.TypeFor[[]int]():      "a list of exit statuses, such as [0, 3]",
	reflect.TypeFor[Duration]():   `a duration, such as "10s"`,
	reflect.TypeFor[Size]():       `a size, such as "256MiB"`,
	reflect.TypeFor[StopSignal](): "the name of a signal",
	reflect.TypeFor[StopTarget](): "group or main",
}

func (o *object) decode(name, kind string, into any) {
	if json.Unmarshal(o.fields[name], into) != nil {
		o.typeError(name, kind)
	}
}

// list decodes a list of scalars as strings. If want is set, it accepts a string or a list of
// strings instead.
func (o *object) list(name, want string, raw json.RawMessage) (list []string) {
	var one string
	if want != "" {
		if json.Unmarshal(raw, &one) == nil {
			return []string{one}
		}
		if o.decode(name, want, &list); o.bad[name] {
			return nil
		}
		return list
	}
	var words []json.RawMessage
	o.decode(name, "a list of strings, such as [a, b]", &words)
	for i, word := range words {
		list = append(list, o.text(fmt.Sprintf("%s[%d]", name, i), word))
	}
	return list
}

// text returns a string's value, or the literal text of a number or boolean.
func (o *object) text(name string, raw json.RawMessage) (text string) {
	switch {
	case raw[0] == '"' && json.Unmarshal(raw, &text) == nil:
	case raw[0] == 'n':
		o.wrong(name, `must be a string, not null; use "" for an empty value`)
	case raw[0] == '{' || raw[0] == '[':
		o.wrong(name, "must be a string")
	default:
		text = string(raw)
	}
	return text
}

// between refuses a duration that is given and out of bounds.
func (o *object) between(name string, d, least, most Duration) {
	switch {
	case !o.given(name) || o.bad[name]:
	case d == Infinity:
		o.typeError(name, kinds[reflect.TypeFor[Duration]()])
	case d < least || d > most:
		o.wrong(name, "%s is not between %s and %s", d, least, most)
	}
}

// exactlyOne checks that exactly one of the named fields is set.
func (o *object) exactlyOne(names ...string) bool {
	n := 0
	for _, name := range names {
		if o.given(name) {
			n++
		}
	}
	if n != 1 {
		last := len(names) - 1
		o.v.add(o.at, "set exactly one of %s and %s (found %d)", strings.Join(names[:last], ", "), names[last], n)
	}
	return n == 1
}

func sortedKeys[T any](m map[string]T) []string {
	keys := make([]string, 0, len(m))
	for k := range m { // any order: sorted below
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
