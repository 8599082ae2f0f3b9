package admission

import (
	"reflect"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
)

func TestContainerIsPrivateByDefault(t *testing.T) {
	for fields, want := range map[string]bool{
		`"image": "app"`: true,
		`"image": "app", "aliases": ["pg"], "publish": 5432`: true,
		`"image": "app", "container_port": 80`:               true,
		`"image": "app", "network": "host"`:                  false,
		`"image": "app", "port": 8000`:                       false,
		`"image": "app", "port": 8000, "container_port": 80`: false,
		`"command": "/bin/app"`:                              false,
	} {
		w := newWorld(t)
		w.deploy(w.childOf(fields))
		stored := w.child("db").Spec
		if stored.IsPrivate() != want {
			t.Errorf("%s: the stored command is %s, want private = %t", fields, stored.Args, want)
		}
		manifest, _ := w.state.Manifest("shop", 0)
		again := w.checker().Admit(t.Context(), apply(new(backend.Answer).AsRequest(manifest)), Submit)
		if again.Problem != nil || !reflect.DeepEqual(again.Command.ApplyManifest.Spec.Children[0].Args, stored.Args) {
			t.Errorf("%s: its export means something else: %+v", fields, again)
		}
	}
}

func TestApplyDoesNotTakeTheHostsNetworkAway(t *testing.T) {
	w := newWorld(t)
	w.deployAsBefore(w.childOf(`"image": "app"`))
	w.wantRefusal("the same manifest", w.childOf(`"image": "app"`), "`network: host`", "`network: private`")
	w.wantRefusal("a choice", w.childOf(`"image": "app", "network": "private"`))
	w.wantRefusal("a restart", fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: "shop"}})

	earlier := newWorldOf(t, 11)
	if earlier.deploy(earlier.childOf(`"image": "app"`)); earlier.child("db").Spec.IsPrivate() {
		t.Error("a cluster that an earlier release may lead has the new default")
	}
}
