package fsm

import (
	"fmt"
	"reflect"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// plantSpecs fills v with one value in every pointer and slice, and returns the path of each spec in it.
// The path is also the spec's name or ID.
func plantSpecs(v reflect.Value, path string, open map[reflect.Type]bool) (paths []string) {
	switch t := v.Type(); {
	case t == reflect.TypeFor[sup.Spec]():
		v.Set(reflect.ValueOf(sup.Spec{Name: sup.Name(path)}))
		return []string{path}
	case t == reflect.TypeFor[sup.ChildSpec]():
		v.Set(reflect.ValueOf(sup.ChildSpec{ID: sup.ChildID(path)}))
		return []string{path}
	case open[t]: // a recursive type
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return plantSpecs(v.Elem(), path, open)
	case t.Kind() == reflect.Map:
		if inside := plantSpecs(reflect.New(t.Elem()).Elem(), path, open); len(inside) > 0 {
			panic("plantSpecs cannot fill the map " + path)
		}
	case t == reflect.TypeFor[[]Queued](): // each element has only one command
		for field := range t.Elem().Fields() {
			q := reflect.New(t.Elem()).Elem()
			paths = append(paths, plantSpecs(q.FieldByIndex(field.Index), path+"."+field.Name, open)...)
			v.Set(reflect.Append(v, q))
		}
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		return plantSpecs(v.Index(0), path, open)
	case t.Kind() == reflect.Struct:
		open[t] = true
		defer delete(open, t)
		for field, value := range v.Fields() {
			if field.IsExported() {
				paths = append(paths, plantSpecs(value, path+"."+field.Name, open)...)
			}
		}
	}
	return paths
}

// Bundles and secrets are deleted if no spec names them, so the walk must not miss a field.
func TestSpecsReachEveryField(t *testing.T) {
	var records struct {
		Record                     *Supervisor
		Children                   []*Child
		Tree                       treeHeader
		Retained                   []*Child
		Detached, Shelved, Removed []*detachedCheckpoint
	}
	planted := plantSpecs(reflect.ValueOf(&records).Elem(), "", map[reflect.Type]bool{})
	m := &Image{
		supervisors: []imageSupervisor{{records.Record, records.Children}},
		trees:       []treeImage{{header: records.Tree, retained: records.Retained, detached: records.Detached, shelved: records.Shelved, removed: records.Removed}},
	}
	visits := map[string]int{}
	for held := range m.specs(everySpec) {
		if held.manifest != nil {
			visits[string(held.manifest.Name)]++
		} else {
			visits[string(held.spec.ID)]++
		}
	}
	if len(planted) < 20 {
		t.Fatalf("only these fields hold a spec: %v", planted)
	}
	for _, path := range planted {
		if visits[path] != 1 {
			t.Errorf("%s was visited %d times", path, visits[path])
		}
	}
	for limit := range len(planted) { // the runtime panics if the walk continues after a break
		for range m.specs(everySpec) {
			if limit--; limit < 0 {
				break
			}
		}
	}
}

func TestSpecsSelectRevisions(t *testing.T) {
	tr := &tree{}
	for i := range 20 {
		tr.Revisions = append(tr.Revisions, &revision{Spec: &sup.Spec{Name: sup.Name(fmt.Sprint(i))}})
	}
	for scope, want := range map[specScope]string{lastRevision: "1 from 19", previousRevision: "1 from 18", olderRevisions: "18 from 0"} {
		var names []sup.Name
		for held := range tr.specs(scope) {
			names = append(names, held.manifest.Name)
		}
		if got := fmt.Sprint(len(names), " from ", names[0]); got != want {
			t.Errorf("scope %#x yields %s, want %s", scope, got, want)
		}
	}
}
