// Package redact removes the input and output of programs, which may contain secrets, from what viewers read.
//
// Every text field that a viewer can read declares its content in the struct tag "output":
//
//	none     It never quotes a program.
//	omit     Viewers get the zero value.
//	mask     It is output whose presence has a meaning, so viewers get phrase.ForOperators.
//	panic    It may end in the message of a panic that crashed a node.
//	exit     It is the Detail of a supervisor.Exit, whose other fields decide.
//	args     It is the Args of a child, whose Behavior decides.
//	command  It lists a program and its arguments, and viewers get only the program.
//
// A test in package admin fails for a field without the tag.
package redact

import (
	"encoding/json"
	"reflect"
	"slices"
	"sync"

	"github.com/supnode/supnode/internal/api/phrase"
	sup "github.com/supnode/supnode/supervisor"
)

// Output redacts *v. It copies the memory that *v refers to before it changes any.
func Output[T any](v *T) { redact(reflect.ValueOf(v).Elem()) }

// Applies reports whether a value of type T can contain output.
func Applies[T any]() bool { return hasOutput(reflect.TypeFor[T]()) }

// redact changes v, which must be settable.
func redact(v reflect.Value) {
	if !hasOutput(v.Type()) || v.IsZero() {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(redacted(v.Elem()).Addr())
	case reflect.Interface:
		v.Set(redacted(v.Elem()))
	case reflect.Slice:
		clone := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(clone, v)
		for i := range clone.Len() {
			redact(clone.Index(i))
		}
		v.Set(clone)
	case reflect.Map:
		clone := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			clone.SetMapIndex(key, redacted(value))
		}
		v.Set(clone)
	case reflect.Struct:
		for field, value := range v.Fields() {
			switch tag := field.Tag.Get("output"); {
			case !field.IsExported() && !field.Anonymous || tag == "none" || value.IsZero():
			case tag == "":
				redact(value)
			case tag == "mask":
				value.SetString(phrase.ForOperators)
			case tag == "panic":
				value.SetString((&sup.Exit{Reason: sup.ExitNodeDown, Detail: value.String()}).Discreet().Detail)
			case tag == "exit":
				value.SetString(v.Addr().Interface().(*sup.Exit).Discreet().Detail)
			case tag == "args":
				args := value.Addr().Interface().(*[]json.RawMessage)
				*args = sup.ChildSpec{Behavior: v.FieldByName("Behavior").String(), Args: *args}.DiscreetArgs()
			case tag == "command":
				words := value.Addr().Interface().(*[]string)
				*words = slices.Clone(*words)
				for i := 1; i < len(*words); i++ {
					(*words)[i] = phrase.Redacted
				}
			default:
				value.SetZero()
			}
		}
	}
}

// redacted returns a redacted, addressable copy of v.
func redacted(v reflect.Value) reflect.Value {
	clone := reflect.New(v.Type()).Elem()
	clone.Set(v)
	redact(clone)
	return clone
}

var outputTypes sync.Map // caches hasOutput

func hasOutput(t reflect.Type) bool {
	has, known := outputTypes.Load(t)
	if !known {
		has = reachesOutput(t, map[reflect.Type]bool{})
		outputTypes.Store(t, has)
	}
	return has.(bool)
}

func reachesOutput(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return reachesOutput(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			tag := field.Tag.Get("output")
			if (field.IsExported() || field.Anonymous) && tag != "none" && (tag != "" || reachesOutput(field.Type, seen)) {
				return true
			}
		}
	}
	return false
}
