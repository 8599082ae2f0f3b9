//go:build integration

package e2e

import (
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

const (
	startOrder = "started:db started:cache started:api started:proxy"
	stopOrder  = "stopping:proxy stopped:proxy stopping:api stopped:api stopping:cache stopped:cache stopping:db stopped:db"
)

// startStack starts a tree across nodes. Its first child, on the agent, needs longer than a lease to stop.
func (h *outage) startStack() (proxy sup.ChildInfo) {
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

func (h *outage) restartStack(proxy sup.ChildInfo) {
	h.Must(h.Start(h.Ctx))
	h.awaitChild("app/proxy", sup.StatusRunning, proxy.Incarnation)
	h.expectJournal(startOrder)
}

func TestSIGTERMToAllNodesIsGraceful(t *testing.T) {
	h := startOutage(t)
	proxy := h.startStack()
	h.Must(h.Stop(h.Ctx))
	h.expectJournal(stopOrder)
	h.restartStack(proxy)
}

func TestClusterShutdownThenHostsInTurn(t *testing.T) {
	h := startOutage(t)
	proxy := h.startStack()
	h.talkTo("n4")
	h.Refuses("supnode cluster shutdown", "--yes")
	h.Run("supnode cluster shutdown --yes", "all children have stopped")
	h.expectJournal(stopOrder)
	h.Run("supnode nodes list", "left")
	for _, n := range h.Names() {
		h.Must(h.Node(n).Leave(h.Ctx))
	}
	h.restartStack(proxy)
}
