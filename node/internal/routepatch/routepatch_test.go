package routepatch

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestPatchHasOnlyTheChangesAndRestoresTheList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	list := func() []fsm.Route {
		routes := []fsm.Route{}
		for i := range 8 {
			if random.IntN(3) > 0 {
				routes = append(routes, fsm.Route{Host: fmt.Sprint(i), Path: "/", Backends: []fsm.Backend{{Port: random.IntN(2)}}})
			}
		}
		return routes
	}
	without := func(a, b []fsm.Route) []fsm.Route {
		return slices.DeleteFunc(slices.Clone(a), func(r fsm.Route) bool {
			return slices.ContainsFunc(b, func(other fsm.Route) bool { return reflect.DeepEqual(r, other) })
		})
	}
	for range 500 {
		old, next := list(), list()
		p, changed := Diff(old, next)
		if got, err := p.Apply(old, changed); err != nil || !reflect.DeepEqual(got, next) {
			t.Fatalf("the patch of %v gives %v (%v), want %v", old, got, err, next)
		}
		if got, want := fmt.Sprint(changed, p.Dropped(old)), fmt.Sprint(without(next, old), without(old, next)); got != want {
			t.Fatalf("from %v to %v, the changed and dropped routes are %s, want %s", old, next, got, want)
		}
		if _, err := p.Apply(nil, nil); err == nil && len(next) > 0 {
			t.Fatalf("the patch %v fits empty lists", p)
		}
	}
}

func TestChangeOfAnyFieldIsInThePatch(t *testing.T) {
	full := fsm.Route{
		Host: "a.test", Path: "/", Secret: "cert", Owner: sup.Key{Child: "web"}, Nodes: []sup.NodeName{"n1"},
		Backends: []fsm.Backend{{Port: 80}}, ResponseTimeout: 1, Draining: true, Redirect: "b.test", StickyKey: "key",
		Guard: &fsm.Guard{}, Compress: true, Headers: map[string]string{"X": ""},
	}
	for field := range reflect.TypeFor[fsm.Route]().Fields() {
		without := full
		reflect.ValueOf(&without).Elem().FieldByIndex(field.Index).SetZero()
		if _, changed := Diff([]fsm.Route{without}, []fsm.Route{full}); len(changed) != 1 {
			t.Errorf("the patch omits a change of %s, or the test's route lacks that field", field.Name)
		}
	}
}
