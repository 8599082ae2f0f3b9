package volumes

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestVolumeOfAnotherUserOrAContainerKeepsItsOwner(t *testing.T) {
	for name, c := range map[string]struct {
		sibling sup.ExecArgs
		shared  bool
	}{
		"the same account": {sup.ExecArgs{Command: "b", Volumes: []string{"data"}}, false},
		"another volume":   {sup.ExecArgs{Command: "b", User: "postgres", Volumes: []string{"other"}}, false},
		"another user":     {sup.ExecArgs{Command: "b", User: "postgres", Volumes: []string{"data"}}, true},
		"a container":      {sup.ExecArgs{Image: "nginx", Volumes: []string{"data:/srv"}}, true},
	} {
		w := newWorld(t)
		spec := sup.Spec{Name: "app", Children: []sup.ChildSpec{
			{ID: "a", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "a", Volumes: []string{"data"}})},
			{ID: "b", Behavior: sup.ExecBehavior, Args: sup.Args(c.sibling)},
		}}
		w.Apply(w.Index()+1, fsm.Entry{Commands: []fsm.Command{{ApplyManifest: &fsm.ApplyManifest{Spec: spec.WithDefaults()}}}})
		if got := sharedWithOthers(w.State, sup.Key{Supervisor: "app", Child: "a"}); (len(got) == 1) != c.shared {
			t.Errorf("beside %s: the shared volumes are %v, want data to be shared: %t", name, got, c.shared)
		}
	}
}
