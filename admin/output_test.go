package admin

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/redact"
	sup "github.com/supnode/supnode/supervisor"
)

// structsIn adds the struct types that the JSON of t can contain.
func structsIn(t reflect.Type, found map[reflect.Type]bool) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		structsIn(t.Elem(), found)
	case reflect.Struct:
		if found[t] {
			return
		}
		found[t] = true
		for f := range t.Fields() {
			if isInJSON(f) {
				structsIn(f.Type, found)
			}
		}
	}
}

func isInJSON(f reflect.StructField) bool {
	return (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" && f.Tag.Get("header") == ""
}

// isFreeText is false for named types, such as sup.NodeName.
func isFreeText(t reflect.Type) bool {
	if k := t.Kind(); k == reflect.Pointer || k == reflect.Slice || k == reflect.Map {
		return isFreeText(t.Elem())
	}
	return t == reflect.TypeFor[string]()
}

func viewerResponses(t *testing.T) (types []reflect.Type) {
	a, _, err := newAPI(newTestAPI(t).memory, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range a.routes {
		if to.role == Viewer {
			types = append(types, to.response)
		}
	}
	// These routes encode their responses themselves.
	return append(types, reflect.TypeFor[sup.Event](), reflect.TypeFor[endpointList]())
}

func TestEveryTextForViewersDeclaresItsOutput(t *testing.T) {
	t.Parallel()
	shown, written := map[reflect.Type]bool{}, map[reflect.Type]bool{}
	for _, response := range viewerResponses(t) {
		structsIn(response, shown)
	}
	structsIn(reflect.TypeFor[sup.Spec](), written) // by users, in manifests
	if !shown[reflect.TypeFor[sup.Exit]()] || !shown[reflect.TypeFor[sup.RunAttempt]()] {
		t.Fatal("the test no longer finds the responses")
	}
	for s := range shown {
		for f := range s.Fields() {
			_, inSpec := reflect.TypeFor[sup.ChildSpec]().FieldByName(f.Name)
			isJSON := f.Type == reflect.TypeFor[json.RawMessage]() || f.Type == reflect.TypeFor[[]json.RawMessage]()
			switch {
			case isJSON && isInJSON(f) && f.Tag.Get("output") == "" && s != reflect.TypeFor[sup.FlatCommand]():
				t.Errorf(`%s.%s can hold a part of a spec, so it needs the tag output; see package redact`, s, f.Name)
			case written[s] || s == reflect.TypeFor[sup.ChildInfo]() && inSpec:
			case !isInJSON(f) || !isFreeText(f.Type) || f.Tag.Get("enum") != "":
			case !slices.Contains([]string{"none", "omit", "mask", "panic", "exit"}, f.Tag.Get("output")):
				t.Errorf(`%s.%s needs the tag output:"none", or output:"omit" if it can quote a program; see package redact`, s, f.Name)
			}
		}
	}
}

// plant puts a password into every field that declares output, and returns their number.
func plant(v reflect.Value, depth int) (planted int) {
	switch v.Kind() {
	case reflect.Pointer:
		if depth > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			if planted = plant(v.Elem(), depth-1); planted == 0 {
				v.SetZero()
			}
		}
	case reflect.Slice:
		if depth > 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			if planted = plant(v.Index(0), depth-1); planted == 0 {
				v.SetZero()
			}
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			switch tag := f.Tag.Get("output"); {
			case !isInJSON(f) || !field.CanSet() && !f.Anonymous || tag == "none":
			case tag == "":
				planted += plant(field, depth)
			case tag == "args":
				field.Set(reflect.ValueOf(sup.Args("hunter2")))
				planted++
			case field.Type() == reflect.TypeFor[*sup.FlatCommand]():
				field.Set(reflect.ValueOf(&sup.FlatCommand{Env: json.RawMessage(`"hunter2"`)}))
				planted++
			case field.Kind() == reflect.Slice:
				field.Set(reflect.ValueOf([]string{"program", "hunter2"}))
				planted++
			default:
				field.SetString("its process crashed: panic: hunter2")
				planted++
			}
		}
	}
	return planted
}

func TestDeclaredOutputIsRedacted(t *testing.T) {
	t.Parallel()
	total := 0
	for _, response := range append(viewerResponses(t), reflect.TypeFor[backend.Answer]()) {
		v := reflect.New(response)
		planted := plant(v.Elem(), 6)
		if total += planted; planted == 0 {
			continue
		}
		seen := v.Interface()
		redact.Output(&seen)
		after, err := json.Marshal(seen)
		if err != nil || strings.Contains(string(after), "hunter2") {
			t.Errorf("a viewer gets %s (%v)", after, err)
		}
		if original, _ := json.Marshal(v.Interface()); strings.Count(string(original), "hunter2") != planted {
			t.Errorf("the redaction changed shared memory: %s", original)
		}
	}
	if total < 10 {
		t.Errorf("only %d fields were tried", total)
	}
}
