package leader

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestOrdersAreRepeatedEveryHUntilStateShowsThem(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", nil, "x"))
	acts := w.commit()
	w.want(len(w.spawns(acts, "n1")) == 1, "spawned")
	w.seen()
	w.advance(499 * ms)
	w.want(len(w.spawns(w.seen(), "n1")) == 0, "not resent before H")
	w.advance(ms)
	w.want(len(w.spawns(w.seen(), "n1")) == 1, "resent after H")
	w.running()
	w.seen()
	w.advance(2 * second)
	w.want(len(w.spawns(w.seen(), "n1")) == 0, "not resent once the child runs")
	w.settle() // the Tick
	w.ask(fsm.Command{TerminateChild: &fsm.TerminateChild{Key: key("a", "x")}})
	acts = w.commit()
	st := w.stops(acts, "n1")
	w.want(len(st) == 1, "n1 got the stops %+v, want one", st)
	w.want(st[0].Timeout == 5*second, "the stop has the timeout %v, want %v", st[0].Timeout, 5*second)
	w.want(st[0].Session == w.session["n1"], "the stop names the session %v, want %v", st[0].Session, w.session["n1"])
	w.seen()
	w.advance(500 * ms)
	w.want(len(w.stops(w.seen(), "n1")) == 1, "stopped again after H")
	w.settle()
	w.ask(fsm.Command{TerminateChild: &fsm.TerminateChild{Key: key("a", "x"), Now: true}})
	st = w.stops(w.commit(), "n1")
	w.want(len(st) == 1 && st[0].Timeout == 0, "killed at once, though it was being stopped: %+v", st)
	w.report(key("a", "x"), fsm.ReportEnded, sup.ExitShutdown)
	w.settle()
	w.seen()
	w.advance(2 * second)
	w.want(len(w.stops(w.seen(), "n1")) == 0 && len(w.m.orders.byKey) == 0, "not resent once the child has exited")
}

func TestHelloIsReconciledWithState(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", nil, "runs", "lost", "stopping", "placed"))
	w.settle()
	for _, c := range []string{"runs", "lost", "stopping"} {
		w.report(key("a", c), fsm.ReportRunning, "")
	}
	w.settle()
	w.ask(fsm.Command{TerminateChild: &fsm.TerminateChild{Key: key("a", "stopping")}})
	w.settle()
	inc := func(c string) sup.Incarnation { return w.st.Child(key("a", c)).Inc }
	w.lead() // the next leader
	w.seen()
	stray := lease.Held{Key: key("gone", "s"), Inc: sup.Incarnation{Gen: 1, Index: 3}}
	acts := w.up("n1",
		lease.Held{Key: key("a", "runs"), Inc: inc("runs"), Running: true}, lease.Held{Key: key("a", "stopping"), Inc: inc("stopping")}, stray)
	sp, st := w.spawns(acts, "n1"), w.stops(acts, "n1")
	w.want(len(sp) == 2 && sp[0].Key == key("a", "lost") && sp[1].Key == key("a", "placed"),
		"n1 got the spawns %+v after its Hello, want a/lost and a/placed", sp)
	w.want(len(st) == 2, "n1 got the stops %+v after its Hello, want two", st)
	w.want(st[0].Key == stray.Key && st[0].Inc == stray.Inc,
		"the first stop is %+v, want the stray child %+v", st[0], stray)
	w.want(st[1].Key == key("a", "stopping"), "the second stop is for %s, want a/stopping", st[1].Key)
	w.seen()
	w.advance(500 * ms)
	w.want(len(w.stops(w.seen(), "n1")) == 2, "the stray is stopped again after H")
	w.from("n1", lease.FromAgent{Reports: []fsm.Report{{Key: stray.Key, Inc: stray.Inc, Kind: fsm.ReportEnded}}})
	w.settle()
	w.seen()
	w.advance(500 * ms)
	w.want(len(w.stops(w.seen(), "n1")) == 1, "not resent once the stray has exited")
}

func TestOrdersSpawnNothingBeforeFirstGrant(t *testing.T) {
	w := newWorld(t)
	w.lead()
	w.session["n1"] = sup.Session{}
	w.up("n1")
	w.from("n1", lease.FromAgent{Register: w.registration("n1")})
	w.ask(start("a", nil, "x"))
	w.settle()
	w.want(w.node(key("a", "x")) == "n1", "a newly registered node receives placements")
	w.want(len(w.spawns(w.seen(), "n1")) == 0, "nothing is spawned before the first grant")
	w.session["n1"] = w.st.Node("n1").Session
	w.renew("n1", 0)
	acts := w.confirm()
	granted, spawned := -1, -1
	for i, f := range w.frames(acts, "n1") {
		if f.Grant != nil {
			granted = i
		}
		if len(f.Spawns) == 1 {
			spawned = i
		}
	}
	w.want(granted >= 0 && spawned > granted, "spawned right after the grant: %d, %d", granted, spawned)
}

func TestOrdersComeInBoundedFrames(t *testing.T) {
	w := newWorld(t)
	w.member("n1")
	w.lead()
	w.ready("n1")
	c := start("a", nil)
	for i := range 2000 {
		s := *child(fmt.Sprint("c", i))
		if i < 3 {
			s.Args = []json.RawMessage{json.RawMessage(`"` + string(make600k()) + `"`)}
		}
		c.StartSupervisor.Spec.Children = append(c.StartSupervisor.Spec.Children, s)
	}
	w.ask(c)
	w.seen()
	w.settle()
	n, large := 0, 0
	for _, f := range w.frames(w.seen(), "n1") {
		w.want(len(f.Spawns) <= lease.MaxBatch, "%d spawns in a frame", len(f.Spawns))
		size := 0
		for _, s := range f.Spawns {
			for _, a := range s.Args {
				size += len(a)
			}
		}
		if size > 0 {
			large++
		}
		w.want(size <= 2*maxFrameBytes, "%d bytes", size)
		n += len(f.Spawns)
	}
	w.want(n == 2000 && large == 2, "%d spawns, %d large frames", n, large)
	// Unconfirmed orders are resent at one frame per renewal interval.
	w.advance(500 * ms)
	w.want(len(w.spawns(w.seen(), "n1")) <= lease.MaxBatch, "resends are bounded")
	w.advance(10 * second)
	w.want(len(w.spawns(w.seen(), "n1")) <= 21*lease.MaxBatch, "always")
}

func make600k() []byte {
	b := make([]byte, 600<<10)
	for i := range b {
		b[i] = 'x'
	}
	return b
}

func TestOrdersOfLostSessionAreForgotten(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.OnNode("n2"), "x"))
	w.settle()
	w.down("n2")
	w.want(len(w.m.orders.byKey) == 0, "closing the stream drops the orders")
	w.up("n2")
	w.want(len(w.spawns(w.seen(), "n2")) == 1, "the Hello restores the orders")
	w.join("n2")
	w.want(len(w.m.orders.byKey) == 1, "only the new session's order is sent")
}

func TestOrdersAreResentAfterStaleSessionFrame(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.join("n2")
	w.from("n2", lease.FromAgent{Renew: &lease.Renew{Session: sup.Session{Gen: 1, Seq: 2}}}) // came late
	w.ask(start("a", sup.OnNode("n2"), "x"))
	w.settle()
	w.renew("n2", 2*second)
	w.settle()
	w.want(w.node(key("a", "x")) == "n2" && len(w.spawns(w.seen(), "n2")) == 1, "placed and spawned once its session is named again")
}
