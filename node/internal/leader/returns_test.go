package leader

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// lose ends the sessions of nodes, as their timeouts would.
func (w *world) lose(nodes ...sup.NodeName) {
	w.t.Helper()
	for _, n := range nodes {
		w.m.queueNodeDown(w.m.members[n], "its lease expired")
		w.down(n)
		w.settle()
	}
}

// outlast lets time pass while the given nodes renew their leases.
func (w *world) outlast(d int64, nodes ...sup.NodeName) {
	w.t.Helper()
	for end := w.now + d; w.now < end; {
		w.run(min(w.st.Lease().H, end-w.now))
		for _, n := range nodes {
			w.renew(n, second)
		}
		w.settle()
	}
}

type replicas = map[sup.NodeName]int

func TestS59aNodesThatReturnTogetherShareTheChildren(t *testing.T) {
	w := commanders(t)
	w.startSet(6, sup.SpreadReplicas)
	w.lose("n1", "n2", "n3")
	w.run(3600 * second)
	w.join("n2", "exec")
	w.wantReplicas(replicas{"n2": 1})
	w.want(w.node(key("site", "web.1")) == "n2", "the first replica waits for the other nodes")
	w.outlast(second, "n2")
	w.join("n3", "exec")
	w.wantReplicas(replicas{"n2": 1})
	w.join("n1", "exec")
	w.wantReplicas(replicas{"n1": 2, "n2": 2, "n3": 2})
}

func TestS59aNewNodeDoesNotEndTheWait(t *testing.T) {
	w := commanders(t)
	w.startSet(8, sup.SpreadReplicas)
	w.lose("n1", "n2", "n3")
	for _, n := range []sup.NodeName{"n1", "n4", "n2", "n3"} {
		w.join(n, "exec")
	}
	w.wantReplicas(replicas{"n1": 2, "n2": 2, "n3": 2, "n4": 2})
}

func TestS59aWaitEndsOneLeaseAfterTheFirstReturn(t *testing.T) {
	w := commanders(t)
	w.startSet(6, sup.SpreadReplicas)
	w.lose("n1", "n2", "n3")
	w.join("n1", "exec")
	w.outlast(second, "n1")
	w.join("n2", "exec")
	w.outlast(w.st.Lease().TTL-second-ms, "n1", "n2")
	w.wantReplicas(replicas{"n1": 1})
	w.run(ms)
	w.wantReplicas(replicas{"n1": 3, "n2": 3})
}

func TestS59aNothingWaitsForUnrelatedNodes(t *testing.T) {
	for name, loseOthers := range map[string]func(*world){
		"lost much earlier": func(w *world) {
			w.lose("n2", "n3")
			w.outlast(lostTogether*w.st.Lease().TTL+ms, "n1")
		},
		"drained": func(w *world) {
			w.drain("n2", false)
			w.drain("n3", false)
			w.lose("n2", "n3")
		},
		"unable to run the children": func(w *world) {
			w.join("n2", "job")
			w.join("n3", "job")
			w.lose("n2", "n3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := commanders(t)
			w.startSet(6, sup.SpreadReplicas)
			loseOthers(w)
			w.lose("n1")
			w.join("n1", "exec")
			w.wantReplicas(replicas{"n1": 6})
		})
	}
}

func TestS59aChildrenThatHaveANodeDoNotWait(t *testing.T) {
	w := commanders(t)
	w.startSet(6, sup.SpreadReplicas)
	w.lose("n2", "n3")
	w.running()
	w.join("n2", "exec") // n3 is awaited
	crashed := key("site", "web.4")
	w.report(crashed, fsm.ReportEnded, sup.ExitError)
	w.settle()
	w.want(w.node(crashed) != "", "a replica that crashed waits for n3, although n1 never left")
}

func TestS59aFirstAndPinnedChildrenDoNotWait(t *testing.T) {
	w := newWorld(t)
	w.lead()
	w.join("n1")
	w.join("n2")
	cmd := start("app", sup.RoundRobin, "first", "second", "pinned")
	cmd.StartSupervisor.Spec.Children[2].Selector = sup.OnNode("n1")
	w.ask(cmd)
	w.settle()
	w.running()
	w.lose("n1", "n2")
	w.join("n1")
	for child, want := range map[string]sup.NodeName{"first": "n1", "second": "", "pinned": "n1"} {
		got := w.node(key("app", child))
		w.want(got == want, "while n2 is awaited, %s is on %q, want %q", child, got, want)
	}
}

func TestS59aFirstNodeGetsOnlyItsShareOfSmallApps(t *testing.T) {
	w := newWorld(t)
	w.lead()
	w.join("n1")
	w.join("n2")
	for _, app := range []string{"a", "b", "c", "d", "e", "f"} {
		w.ask(start(sup.Name(app), sup.LeastLoaded, "web"))
	}
	w.settle()
	w.running()
	w.lose("n1", "n2")
	w.join("n1")
	w.want(w.st.CountOn("n1") == 3, "while n2 is awaited, n1 has %d of 6 apps, want 3", w.st.CountOn("n1"))
	w.join("n2")
	w.want(w.st.CountOn("n2") == 3, "n2 has %d of 6 apps after its return, want 3", w.st.CountOn("n2"))
}

// The old version of a child that is pinned to n2 has stopped, and the new one has no node yet.
func TestUpdateIsNotRevertedWhileItsNodeIsAwaited(t *testing.T) {
	for name, outage := range map[string]func(*Config){
		"S59":  func(c *Config) { c.Servers = []sup.NodeName{"n1"} },
		"S59a": func(*Config) {},
	} {
		t.Run(name, func(t *testing.T) {
			w, db := newWorld(t), key("app", "db")
			w.lead()
			w.join("n1")
			w.join("n2")
			cmd := start("app", sup.OnNode("n2"), "db")
			w.ask(cmd)
			w.settle()
			w.running()
			next := cmd.StartSupervisor.Spec.Clone()
			next.Children[0].Args = sup.Args("v2")
			w.ask(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: next}})
			w.settle()
			exit := fsm.Report{Key: db, Inc: w.st.Child(db).Inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}
			w.apply(fsm.Entry{Wall: w.now, Commands: []fsm.Command{
				{Report: &exit},
				{Left: &fsm.Left{Node: "n1", Session: w.session["n1"]}},
				{Left: &fsm.Left{Node: "n2", Session: w.session["n2"]}},
			}})

			w.lead(outage)
			w.join("n1")
			w.outlast(second, "n1")
			w.join("n2")
			w.running()
			c := w.st.Child(db)
			w.want(c.Node == "n2" && len(c.Spec.Args) == 1, "db runs on %q with the args %s, want n2 and the new args", c.Node, c.Spec.Args)
		})
	}
}

// The agents lose their power, and the server runs on a battery for some minutes. Then all of them boot.
func TestS59aAppliesToNodesThatAColdStartDoesNotAwait(t *testing.T) {
	w := commanders(t)
	w.startSet(6, sup.SpreadReplicas)
	w.lose("n1", "n2", "n3")
	w.run(300 * second)
	w.lead(func(c *Config) { c.Servers = []sup.NodeName{"server"} })
	w.m.cold.lastEntry = w.st.Node("n3").Since + 300*second // the entry of lead has no wall time
	w.join("server")
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		w.join(n, "exec")
	}
	w.wantReplicas(replicas{"n1": 2, "n2": 2, "n3": 2})
}
