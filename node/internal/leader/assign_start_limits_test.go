package leader

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestS14bOrderForARestartMayExtendItsLimit(t *testing.T) {
	w := commanders(t)
	w.startOn("n1", "site", "exec", 1, sup.OneForOne)
	w.seen()
	w.report(key("site", "c0000"), fsm.ReportEnded, sup.ExitError)
	w.settle()
	spawns := w.spawns(w.seen(), "n1")
	if len(spawns) != 1 || spawns[0].MaxInitTimeout != 600*second {
		t.Errorf("the restart has the orders %+v, want one with a MaxInitTimeout of ten minutes", spawns)
	}
}
