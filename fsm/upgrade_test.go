package fsm

import (
	"testing"

	"github.com/supnode/supnode/format"
)

// E1: what a server reads that has not joined yet nobody knows. The entry alone would end it.
func TestUpgradeWaitsForEveryServer(t *testing.T) {
	w := newWorldOf(t, 1)
	w.register("n1")
	if p := w.s.Upgradable(&Upgrade{Version: format.Version}, "n1"); p != nil {
		t.Errorf("n1 is the only server, and reads it: %v", p)
	}
	if p := w.s.Upgradable(&Upgrade{Version: format.Version}, "n1", "n2"); p == nil || p.Node != "n2" {
		t.Errorf("n2 has not joined yet: %v", p)
	}
}
