package fsm

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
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

func TestUpgradeWaitsForTheNewDiskOfAServer(t *testing.T) {
	p := newPlayer(t, format.Version-1)
	p.run("nodes n1 n2 | down n2")
	servers := []Server{{Node: "n1", ID: p.s.Node("n1").ID}, {Node: "n2", ID: p.s.Node("n2").ID}}
	upgradable := func() *sup.Problem {
		p.apply(Command{Servers: &Servers{List: servers}})
		return p.s.Upgradable(&Upgrade{Version: format.Version}, "n1", "n2")
	}
	if problem := upgradable(); problem != nil {
		t.Errorf("n2 is down, but supports the version: %v", problem)
	}
	servers = append(servers, Server{Node: "n2", ID: "new"})
	if problem := upgradable(); problem == nil || problem.Node != "n2" {
		t.Errorf("the new disk of n2 has not joined yet: %v", problem)
	}
}

func TestRefusedUpgradeNamesTheClusterVersion(t *testing.T) {
	w := newWorldOf(t, 1)
	w.register("n1")
	p := w.s.Upgradable(&Upgrade{Version: format.Version + 1}, "n1")
	if p == nil {
		t.Fatal("n1 does not support the version, but the upgrade is allowed")
	}
	for _, message := range []string{p.Detail, p.Reasons[0].Reason, w.s.Older(format.Version + 1)[0].Reason} {
		if !strings.Contains(message, "cluster version") {
			t.Errorf("%q does not name the cluster version", message)
		}
	}
}

func TestUpgradeWaitsWhileAnAppStarts(t *testing.T) {
	p := newPlayer(t, format.Version-1)
	p.run("nodes n1 | start app a")
	if problem := p.s.Upgradable(&Upgrade{Version: format.Version}, "n1"); problem == nil || problem.Code != sup.CodeBusy {
		t.Errorf("got %v while app starts, want busy", problem)
	}
	p.run("finish")
	if problem := p.s.Upgradable(&Upgrade{Version: format.Version}, "n1"); problem != nil {
		t.Errorf("app runs, but the upgrade is refused: %v", problem)
	}
}
