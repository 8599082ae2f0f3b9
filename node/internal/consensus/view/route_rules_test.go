package view

import (
	"testing"
	"testing/synctest"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestChangedGuardIsSavedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, t.TempDir(), "c")
		go h.Persist(t.Context())
		office := &fsm.Guard{Allow: sup.AllowList{"192.0.2.0/24"}}
		for i, step := range []struct {
			route   fsm.Route
			isSaved bool
		}{
			{fsm.Route{}, true}, // the pause begins here
			{fsm.Route{Draining: true}, false},
			{fsm.Route{Guard: office}, true},
			{fsm.Route{Guard: office, Draining: true}, false},
			{fsm.Route{Guard: &fsm.Guard{Allow: sup.AllowList{"192.0.2.1"}}}, true},
		} {
			services := newSection(Stamp{Index: uint64(i + 1)}, fsm.Services{Routes: []fsm.Route{step.route}})
			h.merge(&View{Cluster: "c", Services: services}, true)
			synctest.Wait()
			if got := !h.Saved().Services.Differs(&services); got != step.isSaved {
				t.Errorf("step %d: saved = %t, want %t", i, got, step.isSaved)
			}
		}
	})
}
