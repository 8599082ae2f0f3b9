package view

import (
	"reflect"
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestReplyHasOnlyTheRoutesThatTheCallerLacks(t *testing.T) {
	version := func(n uint64) *View {
		routes := []fsm.Route{{Host: "a.test"}, {Host: "b.test", Backends: []fsm.Backend{{Port: int(n)}}}, {Host: "c.test"}}
		return &View{Cluster: "c", Services: newSection(Stamp{Index: n}, fsm.Services{Routes: routes})}
	}
	const newest = maxEarlier + 2
	s := NewSource(New(View{}), nil, nil)
	for n := range uint64(newest) {
		s.holder.merge(version(n+1), true)
	}
	for name, c := range map[string]struct {
		has     uint64
		patches bool
		want    int
	}{
		"a current node":    {newest - 1, true, 1},
		"a slow node":       {2, true, 1},
		"a node far behind": {1, true, 3},
		"an older release":  {2, false, 3},
	} {
		asked := version(c.has)
		r := s.Serve(t.Context(), "n2", Request{Heads: asked.Heads(), Patches: c.patches})
		if got := len(r.View.Services.Content.Routes); got != c.want {
			t.Errorf("%s got %d routes, want %d", name, got, c.want)
		}
		if err := r.complete(asked); err != nil || !reflect.DeepEqual(r.View.Services, version(newest).Services) {
			t.Errorf("%s now has %+v (%v), want the newest services", name, r.View.Services, err)
		}
	}
}
