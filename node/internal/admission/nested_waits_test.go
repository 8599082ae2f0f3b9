package admission

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func TestUnchangedFileRestartsNoGroupForItsNewDefault(t *testing.T) {
	w := newWorldOf(t, 12)
	file := func(intensity string) fsm.Command {
		return w.manifestOf(`"strategy": "rest_for_one", "children": [
			{"id": "data", "supervisor": {` + intensity + `"children": [{"id": "db", "command": "/db"}]}},
			{"id": "site", "supervisor": {` + intensity + `"children": [{"id": "web", "command": "/web"}]}}]`)
	}
	db := func() sup.Incarnation { return w.state.Child(sup.Key{Supervisor: "shop/data", Child: "db"}).Inc }
	w.do(file(`"restart_intensity": {},`)) // as release 0.13 has stored it
	before := db()
	w.deploy(file(""))
	if db() != before {
		t.Error("the database restarted before the upgrade")
	}
	w.do(fsm.Command{Upgrade: &fsm.Upgrade{Version: format.Version}})
	w.deploy(file(""))
	if waits := w.state.Supervisor("shop/data").Spec.Intensity.Waits(); db() != before || !waits {
		t.Errorf("after the upgrade, the database restarted: %t; its supervisor waits: %t", db() != before, waits)
	}
}
