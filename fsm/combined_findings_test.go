package fsm

import (
	"testing"

	"github.com/supnode/supnode/internal/format"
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

// An apply adds a worker and changes a finished job. The group restarts, and the apply is cancelled.
func TestCancelDuringGroupRestart(t *testing.T) {
	manifest := func(children ...sup.ChildSpec) Command {
		m := spec("app", children...)
		m.Strategy = sup.RestForOne
		return Command{ApplyManifest: &ApplyManifest{Spec: m}}
	}
	for _, version := range []int{3, format.Version} {
		w := newWorldOf(t, version)
		w.register("n1")
		db, job := child("db", sup.Permanent), child("job", sup.Transient)
		w.ask(manifest(db, job))
		w.settle()
		w.report(key("app", "job"), ReportEnded, sup.ExitNormal, "")
		job.Args = sup.Args("v2")
		w.ask(manifest(db, child("worker", sup.Permanent), job))
		w.apply() // places the worker
		w.report(key("app", "db"), ReportEnded, sup.ExitError, "")
		w.ask(Command{CancelRollout: &CancelRollout{Supervisor: "app"}})
		w.reboot()
		w.ask(Command{Upgrade: &Upgrade{Version: format.Version}})
		w.settle()
		if c := w.s.Child(key("app", "job")); c.Phase != Running || len(c.Spec.Args) > 0 {
			t.Errorf("version %d: the previous job did not restart with its group: %s", version, compact(c))
		}
	}
}

func TestTerminatedChildOfSubtreeKeepsItsPort(t *testing.T) {
	const children = `{"id": "sub", "supervisor": {"children": [{"id": "web", "command": "/$V", "port": 8000}]}}`
	for version, wantRefusal := range map[int]bool{7: false, format.Version: true} {
		w := newWorldOf(t, version)
		w.register("n1")
		w.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v1")}})
		w.settle()
		web := w.s.Child(key("app/sub", "web")).ownSpec()
		w.ask(Command{TerminateChild: &TerminateChild{Key: key("app/sub", "web")}})
		w.settle()
		if p := w.s.checkSiblingPorts("app", web); (p != nil) != wantRefusal {
			t.Errorf("version %d: adding it to the parent: %v", version, p)
		}
		if p := w.s.checkSiblingPorts("app/sub", web); p != nil {
			t.Errorf("version %d: adding it back is refused: %v", version, p)
		}
	}
}

func TestRecoveryAfterSubtreeExitsWithDueMessage(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.register("n1", "exec", "job")
	p.run("start app a!job sub{0/5s;x} | finish")
	p.write("a", sendsTo("sub", "m"))
	p.run("ended app/sub/x error | finish")
	if err := p.s.Recover(Recovery{Cluster: "new", Node: "n1", ID: "id-n1", Index: p.s.index + 1}); err != nil {
		t.Fatal(err)
	}
}
