package yamlfile

import (
	"reflect"
	"strings"

	"github.com/supnode/supnode/supervisor"
)

// commands treats the arguments and environment of every command as text, so that a port or a
// version such as 1.10 needs no quotes. Empty values are rejected, since YAML reads ~ and #… as null.
func (r *reader) commands(v *value) {
	if v == nil {
		return
	}
	if (v.field("command") != nil || v.field("image") != nil) && v.field("behavior") == nil { // the flat form
		r.texts(v, reflect.TypeFor[supervisor.ExecArgs]())
		return
	}
	for _, item := range v.items {
		r.commands(item)
	}
	for _, f := range v.fields {
		if f.key != "args" { // a Go behavior's args are data, even if they resemble a child
			r.commands(f.value)
		}
	}
	behavior, args := v.field("behavior"), v.field("args")
	if behavior == nil || behavior.value.text != supervisor.ExecBehavior || args == nil {
		return
	}
	for i, arg := range args.value.items {
		if i > 0 {
			r.typed(arg)
			continue
		}
		r.texts(arg, reflect.TypeFor[supervisor.ExecArgs]())
	}
}

// texts preserves the source spelling of scalars in the string fields of a supervisor struct.
func (r *reader) texts(v *value, of reflect.Type) {
	for i := range of.NumField() {
		f := of.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		in := v.field(name)
		if in == nil || f.Tag.Get("want") != "" {
			continue
		}
		switch f.Type {
		case reflect.TypeFor[string](), reflect.TypeFor[*string]():
			r.typed(in.value)
		case reflect.TypeFor[[]string](), reflect.TypeFor[map[string]string]():
			for _, item := range in.value.items {
				r.typed(item)
			}
			for _, f := range in.value.fields {
				r.typed(f.value)
			}
		case reflect.TypeFor[map[string]supervisor.File]():
			for _, file := range in.value.fields {
				r.texts(file.value, f.Type.Elem())
			}
		default:
			if f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct {
				r.texts(in.value, f.Type.Elem())
			}
		}
	}
}

// typed converts a value to its source text.
func (r *reader) typed(v *value) {
	switch {
	case v.kind == scalar:
		v.scalar = v.text
	case v.kind == null && v.text != "null":
		r.errorf(v.at, `expected text but found an empty value; ~ and text that begins with # need quotes, and empty text is ""`)
	}
}
