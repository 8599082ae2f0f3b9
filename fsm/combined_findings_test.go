package fsm

import (
	"testing"

	"github.com/supnode/supnode/format"
	sup "github.com/supnode/supnode/supervisor"
)

// These tests are the minimal forms of faults that TestCombinedFeatures found.

func TestSubtreeStopKeepsCheckpointRemovedByFailedApply(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run(`nodes n1 | start app sub{;x,y} | finish | keep app/sub/x 1 |
		apply app sub{;y#2} | ended app/sub/x shutdown | ended app/sub/y shutdown | leader |
		initfailed app/sub/y no | finish`)
	p.wantOutcome(sup.CodeInitFailed)
	p.run("add app/sub x | finish | restart app/sub | finish | apply app sub{;x,y} | finish")
	p.wantCheckpoints("app/sub/x=1")
}

func TestActivateOfPendingChildIsAnswered(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a | finish | down n1 | leader")
	p.ask(Command{Activate: &Activate{Key: key("app", "a")}})
	p.run("leader")
	p.wantOutcome(sup.CodeNoAvailableNode)
}

func TestSalvageWhileKeepSlotsOfLeftNodeAreFreed(t *testing.T) {
	const children = `{"id": "db", "command": "/$V", "count": 3, "on_disconnect": "keep"}`
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v1")}})
	w.settle()
	session := w.s.Node("n1").Session
	w.most = 1
	w.apply(Command{Leave: &Leave{Node: "n1", Session: session, Paced: true}}, Command{Left: &Left{Node: "n1", Session: session}})
	if !w.s.Unfinished() {
		t.Fatal("all slots were freed in one entry")
	}
	if _, _, err := w.s.salvage(); err != nil {
		t.Fatal(err)
	}
}
