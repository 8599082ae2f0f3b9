package fsm

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/fill"
)

// A spec field of variable length must count towards retained_bytes. Eviction depends on the size,
// so the short fields that released versions cover by a fixed overhead cannot be added now.
func TestRetainedSizeCountsEveryField(t *testing.T) {
	uncounted := []string{
		"ChildSpec.Restart", "ChildSpec.Selector", "ChildSpec.OnDisconnect", "ChildSpec.Schedule", "ChildSpec.FlatCommand",
		"Spec.Name", "Spec.Strategy", "Spec.Selector", "Spec.Intensity", "Spec.StopOrder", "Spec.AutoShutdown", "Spec.Spread",
	}
	for typ, size := range map[reflect.Type]func(any) int64{
		reflect.TypeFor[sup.ChildSpec](): func(v any) int64 { return childSize(v.(*sup.ChildSpec)) },
		reflect.TypeFor[sup.Spec]():      func(v any) int64 { return specSize(v.(*sup.Spec)) },
	} {
		for f := range typ.Fields() {
			with := func(text string) any {
				v := reflect.New(typ)
				fill.All(v.Elem().FieldByIndex(f.Index).Addr().Interface(), text)
				return v.Interface()
			}
			name, short, long := typ.Name()+"."+f.Name, with("x"), with(strings.Repeat("x", 1001))
			want := !reflect.DeepEqual(short, long) && !slices.Contains(uncounted, name)
			if counted := size(long)-size(short) >= 1000; counted != want {
				t.Errorf("the length of %s is counted: %t, want %t; see childSize", name, counted, want)
			}
		}
	}
}

func TestVariableSize(t *testing.T) {
	type route struct {
		Host    string
		Port    int
		Headers map[string]string
		Next    *route
	}
	routes := []route{{Host: "abc", Port: 80, Headers: map[string]string{"k": "vv"}, Next: &route{Host: "de"}}}
	if got, want := variableSize(reflect.ValueOf(routes)), 1+len("abc")+1+len("kvv")+len("de"); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}
