package fsm

import (
	"testing"

	"github.com/supnode/supnode/format"
)

// E1: the supported version of a server that has not joined is unknown, and the upgrade entry alone
// could crash it.
func TestUpgradeWaitsForEveryServer(t *testing.T) {
	w := newWorldOf(t, 1)
	w.register("n1")
	if p := w.s.Upgradable(&Upgrade{Version: format.Version}, "n1"); p != nil {
		t.Errorf("n1 is the only server and supports the version: %v", p)
	}
	if p := w.s.Upgradable(&Upgrade{Version: format.Version}, "n1", "n2"); p == nil || p.Node != "n2" {
		t.Errorf("n2 has not joined yet: %v", p)
	}
}
