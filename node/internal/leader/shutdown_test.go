package leader

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestReconnectingNodeJoinsClusterShutdown(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		w := commanders(t)
		w.startSet(3, nil)
		w.apply(fsm.Entry{Commands: []fsm.Command{
			{NodeDown: &fsm.NodeDown{Node: "n3", Session: w.session["n3"]}},
			{ShutdownCluster: &fsm.ShutdownCluster{}},
			{Left: &fsm.Left{Node: "n1", Session: w.session["n1"]}},
			{Left: &fsm.Left{Node: "n2", Session: w.session["n2"]}},
		}})
		w.lead(func(c *Config) { c.OrderedShutdown = true })
		if restarted {
			w.join("n1", "job") // ends the shutdown, but cannot run the set
		}
		r := w.registration("n3", "exec")
		r.Reconnects, w.session["n3"] = true, sup.Session{}
		w.up("n3")
		w.from("n3", lease.FromAgent{Register: r})
		w.settle()
		w.session["n3"] = w.st.Node("n3").Session
		w.renew("n3", 0)
		w.run(second)
		told := slices.ContainsFunc(w.frames(w.seen(), "n3"), func(f lease.ToAgent) bool { return f.Shutdown != nil })
		w.want(told != restarted && (w.st.CountOn("n3") > 0) == restarted,
			"n1 restarted: %t; n3 has %d children, told to leave: %t", restarted, w.st.CountOn("n3"), told)
	}
}

func TestLongJobLeavesTimeForOrderedStop(t *testing.T) {
	for timeout, wantAt := range map[sup.Duration]int{1e9: 16, 60e9: 10, -1: 10} {
		w := commanders(t)
		w.m.cfg.OrderedShutdown = true
		job := []json.RawMessage{[]byte(`{"command":"/job","ready":{"exit":true}}`)}
		s := sup.Spec{Name: "app", Selector: &sup.Selector{Kind: sup.SelectNode, Node: "n2"}, Children: []sup.ChildSpec{
			{ID: "db", Behavior: "job", ShutdownTimeout: &timeout},
			{ID: "web", Behavior: "job", ShutdownTimeout: &timeout},
			{ID: "job", Behavior: "exec", ShutdownTimeout: &timeout, Restart: sup.Transient, Args: job},
		}}
		w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults()}})
		w.settle()
		w.report(key("app", "db"), fsm.ReportRunning, "")
		w.report(key("app", "web"), fsm.ReportRunning, "")
		for at := range wantAt {
			w.want(len(w.stops(w.seen(), "n2")) == 0, "timeout %s: stopped after only %d s", timeout, at)
			w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"], Within: int64(20-at) * second}})
			w.step(w.renewal("n1", 0), w.renewal("n2", 0), w.renewal("n3", 0))
			w.run(second)
		}
		w.run(second / 2)
		for _, id := range []string{"job", "web", "db"} {
			stops := slices.Compact(w.stops(w.seen(), "n2"))
			w.want(len(stops) == 1 && stops[0].Key == key("app", id), "timeout %s: stops %v, want %s", timeout, stops, id)
			w.from("n2", lease.FromAgent{Stopped: []lease.Held{{Key: stops[0].Key, Inc: stops[0].Inc}}})
		}
	}
}

// When all nodes are signalled, the leader announces its leave last: after the leadership transfer,
// and then on a new connection.
func TestOrderedChildrenDoNotMoveToResigningLeader(t *testing.T) {
	for name, delay := range map[string]func(*world){
		"slow transfer":     func(w *world) { w.step(Resigning{}); w.run(second / 2) },
		"late reconnection": func(w *world) { w.run(90 * ms); w.ready("n1"); w.run(50 * ms) },
	} {
		w := commanders(t)
		w.m.cfg.OrderedShutdown = true
		s := start("app", &sup.Selector{Kind: sup.SelectNode, Node: "n2", Fallback: sup.SelectRoundRobin}, "db", "web")
		s.StartSupervisor.Spec.Strategy = sup.RestForOne
		w.ask(s)
		w.settle()
		for _, id := range []string{"db", "web"} {
			w.report(key("app", id), fsm.ReportRunning, "")
			w.run(second / 4)
		}
		leave := func(n sup.NodeName) { w.from(n, lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session[n]}}) }
		leave("n2")
		leave("n3")
		delay(w)
		leave("n1")
		w.run(second / 4)
		stops := slices.Compact(w.stops(w.seen(), "n2"))
		w.want(len(stops) == 1 && stops[0].InPlace && stops[0].Key.Child == "web", "%s: got stops %+v, want web in place", name, stops)
	}
}

func TestLeaveStopsDependencyAfterSlowMove(t *testing.T) {
	preferred := &sup.Selector{Kind: sup.SelectNode, Node: "n2", Fallback: sup.SelectLeastLoaded}
	for name, db := range map[string]*sup.Selector{"pinned": {Kind: sup.SelectNode, Node: "n2"}, "movable": preferred} {
		w := commanders(t)
		w.m.cfg.OrderedShutdown = true
		s := sup.Spec{Name: "app", Children: []sup.ChildSpec{
			{ID: "db", Behavior: "job", Selector: db},
			{ID: "web", Behavior: "job", Selector: preferred, After: []sup.ChildID{"db"}},
		}}
		w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults()}})
		for _, id := range []string{"db", "web"} {
			w.settle()
			w.report(key("app", id), fsm.ReportRunning, "")
		}
		stopsDB := func() bool {
			w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"], Within: 30 * second}})
			w.step(w.renewal("n1", 0), w.renewal("n2", 0), w.renewal("n3", 0))
			w.run(second)
			return slices.ContainsFunc(w.stops(w.seen(), "n2"), func(s lease.Stop) bool { return s.Key.Child == "db" })
		}
		for range 3 {
			w.want(!stopsDB(), "%s: db was stopped while web was still running", name)
		}
		w.want(w.st.Child(key("app", "web")).Phase == fsm.Stopping, "%s: web is not moving", name)
		w.report(key("app", "web"), fsm.ReportMoved, sup.ExitShutdown)
		w.want(stopsDB(), "%s: db was not stopped after web had exited", name)
	}
}
