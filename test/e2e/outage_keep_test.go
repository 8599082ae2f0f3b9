//go:build integration

package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

func (h *outage) keep(id sup.ChildID, node sup.NodeName) sup.ChildSpec {
	c := h.daemon(id, node, 0)
	c.OnDisconnect = sup.DisconnectKeep
	return c
}

func TestKeepSurvivesQuorumLoss(t *testing.T) {
	h := startOutage(t)
	h.startSupervisor(sup.Spec{Name: "app", Intensity: &sup.Intensity{Within: sup.DefaultIntensity.Within}, Children: []sup.ChildSpec{
		h.keep("db", "n1"), h.keep("web", "n4"), h.keep("crashes", "n4"), h.daemon("job1", "n1", 0), h.daemon("job4", "n4", 0),
	}})
	before := map[string]sup.ChildInfo{}
	for _, id := range []string{"db", "web", "crashes", "job1", "job4"} {
		before[id] = h.awaitChild("app/"+id, sup.StatusRunning, 0)
	}
	h.takeJournal()

	h.Must(h.Node("n2").Kill())
	h.Must(h.Node("n3").Kill())
	h.awaitExit(before["job1"])
	h.awaitExit(before["job4"])
	h.Must(syscall.Kill(before["crashes"].PID, syscall.SIGKILL))
	time.Sleep(h.ttl) // the outage outlasts every fence
	h.expectJournal("")

	h.Must(h.Node("n2").Start())
	for _, id := range []string{"crashes", "job1", "job4"} { // uncounted: max_restarts is 0
		h.awaitChild("app/"+id, sup.StatusRunning, before[id].Incarnation)
	}
	for _, id := range []string{"db", "web"} {
		if c := h.awaitChild("app/"+id, sup.StatusRunning, 0); c.PID != before[id].PID || c.RestartCount != 0 || !alive(c) {
			t.Errorf("%s was disturbed: %+v", id, c)
		}
	}

	// A proof of death moves a keep command without a release.
	h.Must(h.Node("n4").Kill())
	if h.awaitChild("app/web", sup.StatusRunning, before["web"].Incarnation); alive(before["web"]) {
		t.Error("web runs twice")
	}

	// SIGTERM to a node without a lease still stops its commands gracefully.
	h.Run("supnode children terminate app/web")
	h.Run("supnode children terminate app/crashes")
	h.Run("supnode children restart app/job1")
	job := h.awaitChild("app/job1", sup.StatusRunning, 0)
	h.Must(h.Node("n2").Kill())
	h.awaitExit(job)
	h.takeJournal()
	h.Must(h.Node("n1").Leave(h.Ctx))
	h.expectJournal("stopping:db stopped:db")
}

func TestDisconnectedNode(t *testing.T) {
	h := startOutage(t)
	replica := h.keep("web", "n4")
	replica.ReplaceAfter = new(sup.Of(200 * time.Millisecond))
	h.startSupervisor(sup.Spec{Name: "app", Children: []sup.ChildSpec{h.keep("db", "n4"), h.keep("cache", "n4"), replica}})
	db, cache := h.awaitChild("app/db", sup.StatusRunning, 0), h.awaitChild("app/cache", sup.StatusRunning, 0)
	web := h.awaitChild("app/web", sup.StatusRunning, 0)
	h.Refuses("supnode nodes release n4", "it is up")

	h.Must(h.Node("n4").Pause())
	h.awaitChild("app/web", sup.StatusRunning, web.Incarnation)
	h.Run("supnode ps --status disconnected", "db")
	h.Run("supnode nodes show n4", "app/web (may still be running)")
	h.Refuses("supnode nodes remove n4", "nodes release n4")
	h.Refuses("supnode sup export app | sed '/replace_after/d' | supnode apply -", "an earlier copy", "nodes release n4")
	h.Refuses("supnode children stop app/cache", "continues when the node reconnects")
	h.Run("supnode children terminate app/web", "may still be running on n4")
	if !alive(db) || !alive(cache) || !alive(web) {
		t.Fatal("a keep command exited while its node was disconnected")
	}

	h.takeJournal()
	h.Must(h.Node("n4").Resume())
	h.awaitExit(web)
	h.awaitExit(cache)
	if journal := h.takeJournal(); strings.Count(journal, "stopped:") != 2 {
		t.Errorf("the orphan and the pending stop were not both graceful: %s", journal)
	}
	if c := h.awaitChild("app/db", sup.StatusRunning, 0); c.Incarnation != db.Incarnation {
		t.Errorf("db was restarted: %+v", c)
	}

	// A node that was released by mistake kills its copy when it returns.
	h.Must(h.Node("n4").Pause())
	h.awaitChild("app/db", sup.StatusDisconnected, 0)
	h.Run("supnode nodes release n4", "n4 released")
	replacement := h.awaitChild("app/db", sup.StatusRunning, db.Incarnation)
	h.Must(h.Node("n4").Resume())
	h.awaitExit(db)
	if h.Must(h.Ready(h.Ctx)); !alive(replacement) {
		t.Error("the replacement was stopped")
	}
	h.Run("supnode events", "child_reconnected")
}
