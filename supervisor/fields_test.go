package supervisor

import (
	"reflect"
	"slices"
	"testing"

	"github.com/supnode/supnode/test/fill"
)

// These tests fail for a new spec field until every place that lists the fields knows of it.

// assertDisjoint fails if two values of one type share memory.
func assertDisjoint(t *testing.T, path string, a, b reflect.Value) {
	t.Helper()
	switch a.Kind() {
	case reflect.Struct:
		for i := range a.NumField() {
			f := a.Type().Field(i)
			if !f.IsExported() {
				t.Errorf("%s.%s is unexported, so Clone cannot copy it", path, f.Name)
			}
			assertDisjoint(t, path+"."+f.Name, a.Field(i), b.Field(i))
		}
	case reflect.Pointer, reflect.Slice, reflect.Map:
		switch {
		case a.IsNil() || b.IsNil():
		case a.Pointer() == b.Pointer():
			t.Errorf("%s is shared", path)
		case a.Kind() == reflect.Pointer:
			assertDisjoint(t, path, a.Elem(), b.Elem())
		default:
			for key, value := range a.Seq2() {
				if a.Kind() == reflect.Map {
					assertDisjoint(t, path, value, b.MapIndex(key))
				} else {
					assertDisjoint(t, path, value, b.Index(int(key.Int())))
				}
			}
		}
	}
}

func TestCloneCopiesEveryField(t *testing.T) {
	var s Spec
	fill.All(&s, "1")
	empty := Spec{Children: []ChildSpec{{Names: []string{}, Require: map[string]string{}}}}
	for _, s := range []Spec{s, empty, {}} {
		if !reflect.DeepEqual(s, s.Clone()) {
			t.Errorf("the clone of %+v is %+v", s, s.Clone())
		}
	}
	assertDisjoint(t, "Spec", reflect.ValueOf(s), reflect.ValueOf(s.Clone()))
	assertDisjoint(t, "ChildSpec", reflect.ValueOf(s.Children[0]), reflect.ValueOf(s.Children[0].Clone()))
}

func TestShownHasEveryField(t *testing.T) {
	check := func(spec, info any, except ...string) {
		for f, want := range reflect.ValueOf(spec).Fields() {
			got := reflect.ValueOf(info).FieldByName(f.Name)
			switch {
			case slices.Contains(except, f.Name):
			case !got.IsValid():
				t.Errorf("%T lacks the field %s", info, f.Name)
			case got.IsZero() || !reflect.DeepEqual(reflect.Indirect(got).Interface(), reflect.Indirect(want).Interface()):
				t.Errorf("%T.Shown does not copy %s", spec, f.Name)
			case got.Type() == want.Type():
				assertDisjoint(t, "Shown: "+f.Name, want, got)
			}
		}
	}
	var c ChildSpec
	fill.All(&c, "1")
	c.Supervisor, c.FlatCommand, c.Implied, c.Restart = nil, nil, nil, Transient
	c.Publish = c.Publish.normalized()
	check(c, c.Shown(), "Count", "Supervisor", "FlatCommand", "Explicit", "ExplicitRouted", "Implied")

	var s Spec
	fill.All(&s, "1")
	c.Explicit, c.ExplicitRouted = 0, explicitKnown   // as WithDefaults sets them for its route
	s.ChildTemplate, s.Intensity.Explicit = &c, false // WithDefaults clears it
	check(s, s.Shown(), "Children", "EmptySets", "LacksSelector")
}

// A field that a sub-supervisor accepts by accident would be ignored silently.
func TestSubSupervisorRefusesWorkerFields(t *testing.T) {
	allowed := []string{"ID", "Restart", "Significant", "After", "Update", "Count", "Supervisor", "ReplicaOf", "FlatCommand"}
	for f := range reflect.TypeFor[ChildSpec]().Fields() {
		if slices.Contains(allowed, f.Name) {
			continue
		}
		c := ChildSpec{ID: "sub", Supervisor: &Spec{}}
		if errs := c.Validate(); len(errs) > 0 {
			t.Fatalf("Validate() of a plain sub-supervisor = %v, want no errors", errs)
		}
		fill.All(reflect.ValueOf(&c).Elem().FieldByIndex(f.Index).Addr().Interface(), "1")
		if len(c.Validate()) == 0 {
			t.Errorf("a sub-supervisor accepts %s; add it to this list if that is intended", jsonName(f))
		}
	}
}

func TestDiffReportsEveryField(t *testing.T) {
	check := func(name string, want ChangeAction, from, to Spec) {
		t.Helper()
		changes := from.Diff(to)
		if len(changes) != 1 || changes[0].Action != want || !slices.Equal(changes[0].Fields, []string{name}) {
			t.Errorf("a change of %s is reported as %+v, want %s", name, changes, want)
		}
	}
	base := Spec{Children: []ChildSpec{{ID: "a"}}}
	for _, f := range childFields {
		if f.name == "id" || f.name == "-" || f.name == "" {
			continue
		}
		next := base.Clone()
		field := reflect.ValueOf(&next.Children[0]).Elem().Field(f.index)
		fill.All(field.Addr().Interface(), "1")
		want := ChangeRestart
		if f.change != "" {
			want = ChangeSet
		}
		check(f.name, want, base, next)

		switch field.Kind() {
		case reflect.Map:
			field.Clear()
		case reflect.Slice:
			field.SetLen(0)
		default:
			continue
		}
		if changes := base.Diff(next); len(changes) > 0 {
			t.Errorf("an empty %s differs from an absent one: %+v", f.name, changes)
		}
	}
	for _, f := range supervisorFields {
		if next := base.Clone(); f.change == "" {
			fill.All(reflect.ValueOf(&next).Elem().Field(f.index).Addr().Interface(), "1")
			check(f.name, ChangeSet, base, next)
		}
	}
}

// Apply stores the changes, so their order is part of the released formats.
func TestAdoptedFieldsKeepTheirOrder(t *testing.T) {
	var got []string
	released := []string{"after", "publish", "labels", "update"}
	for _, f := range adoptedFields {
		if slices.Contains(released, f.name) {
			got = append(got, f.name)
		}
	}
	if !slices.Equal(got, released) {
		t.Errorf("got %v, want %v", got, released)
	}
}
