package e2e

import (
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

const (
	startOrder = "started:db started:cache started:api started:proxy"
	stopOrder  = "stopping:proxy stopped:proxy stopping:api stopped:api stopping:cache stopped:cache stopping:db stopped:db"
)

// startStack starts a tree across nodes. Its first child, on the agent, needs longer than a lease to stop.
func (h *harness) startStack() (proxy sup.ChildInfo) {
	const brief = 100 * time.Millisecond
	h.startSupervisor(sup.Spec{Name: "app", Strategy: sup.RestForOne, Children: []sup.ChildSpec{
		h.daemon("db", "n4", h.ttl*3/2),
		{ID: "backend", Supervisor: &sup.Spec{Strategy: sup.OneForAll, Children: []sup.ChildSpec{
			h.daemon("cache", "n1", brief), h.daemon("api", "n2", brief),
		}}},
		h.daemon("proxy", "n1", brief),
	}})
	h.expectJournal(startOrder)
	return h.awaitChild("app/proxy", sup.StatusRunning, 0)
}

func (h *harness) restartStack(proxy sup.ChildInfo) {
	h.check(h.Start(h.ctx))
	h.awaitChild("app/proxy", sup.StatusRunning, proxy.Incarnation)
	h.expectJournal(startOrder)
}

func TestSIGTERMToAllNodesIsGraceful(t *testing.T) {
	h := start(t)
	proxy := h.startStack()
	h.check(h.Stop(h.ctx))
	h.expectJournal(stopOrder)
	h.restartStack(proxy)
}

func TestClusterShutdownThenHostsInTurn(t *testing.T) {
	machine.SkipUnlessLong(t)
	h := start(t)
	proxy := h.startStack()
	h.via = "n4"
	h.expect(false, "cluster shutdown", "--yes")
	h.expect(true, "cluster shutdown --yes", "all children have stopped")
	h.expectJournal(stopOrder)
	h.expect(true, "nodes list", "left")
	for _, n := range h.Names() {
		h.check(h.Node(n).Leave(h.ctx))
	}
	h.restartStack(proxy)
}
