package leader

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// startSet starts the set site/web with n2 as its home.
func (w *world) startSet(count int, sel *sup.Selector) {
	w.t.Helper()
	s, wrong := sup.Spec{Name: "site", Selector: sel, Children: []sup.ChildSpec{
		{ID: "web", Count: &count, Behavior: "exec", Args: sup.Args(sup.ExecArgs{Command: "/web"})},
	}}.Prepared()
	w.want(wrong == nil, "the manifest is invalid: %v", wrong)
	w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s, Home: "n2"}})
	w.settle()
	w.running()
}

func (w *world) wantReplicas(want map[sup.NodeName]int) {
	w.t.Helper()
	got := w.st.ReplicasByNode(key("site", "web"))
	w.want(maps.Equal(got, want), "replicas are on %v, want %v", got, want)
}

func TestDrainKeepsBudgetAcrossLeaders(t *testing.T) {
	w := commanders(t)
	w.startSet(4, sup.LocalFirst)
	w.seen()
	w.ask(fsm.Command{Drain: &fsm.Drain{Node: "n2"}})
	w.commit()
	w.want(len(moved(w.log[0].Entry)) == 1 && len(w.stops(w.seen(), "n2")) == 0, "a replica must not stop before its Move commits")
	for range 4 {
		for _, step := range []func(){func() { w.reportExits("n2", 9) }, w.running} {
			w.lead()
			w.ready("n1", "n2", "n3")
			w.run(second)
			w.want(w.underWay() == 1, "%d replicas are down", w.underWay())
			step()
			w.settle()
		}
	}
	w.wantReplicas(map[sup.NodeName]int{"n1": 2, "n3": 2})
}

func TestLeaveDeadlineOverridesBudget(t *testing.T) {
	w := commanders(t)
	w.startSet(4, sup.LocalFirst)
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"], Within: 2 * second}})
	w.run(second / 2)
	w.want(w.stopping("n2") == 1, "%d replicas stop while there is time", w.stopping("n2"))
	w.run(second)
	w.want(w.stopping("n2") == 4, "%d replicas stop at the deadline", w.stopping("n2"))
}

func TestLeaveGivesUpOnSiblingThatStaysUnready(t *testing.T) {
	for name, c := range map[string]struct{ within, stopTakes, failsAt, wantAt int }{
		"default deadline":    {within: 85, failsAt: 1, wantAt: 30},
		"slow stop":           {within: 85, stopTakes: 25, failsAt: 26, wantAt: 55},
		"slow start":          {within: 85, failsAt: 45, wantAt: 74},
		"endless start":       {within: 85, failsAt: 99, wantAt: 83},
		"configured deadline": {within: 160, failsAt: 1, wantAt: 100},
	} {
		w := commanders(t)
		web := sup.ChildSpec{ID: "web", Count: new(2), Behavior: "exec", Args: sup.Args(sup.ExecArgs{Command: "/web"}),
			ShutdownTimeout: new(sup.Duration(30 * second))}
		s, wrong := sup.Spec{Name: "site", Selector: sup.LocalFirst, Children: []sup.ChildSpec{web}}.Prepared()
		w.want(wrong == nil, "the manifest is invalid: %v", wrong)
		w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s, Home: "n2"}})
		w.settle()
		w.running()
		at := 0
		for ; at < c.within && (at <= c.stopTakes || w.stopping("n2") == 0); at++ {
			w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"], Within: int64(c.within-at) * second}})
			w.step(w.renewal("n1", 0), w.renewal("n2", 0), w.renewal("n3", 0))
			w.run(second)
			if at == c.stopTakes {
				for replica := range w.st.On("n2") {
					if replica.Phase == fsm.Stopping { // a kill at the end of a stop is no crash
						w.report(replica.Key, fsm.ReportEnded, sup.ExitKilled)
						break
					}
				}
			} else if at == c.failsAt { // and its next start never ends
				for _, replica := range w.st.Replicas(key("site", "web")) {
					if replica.Phase == fsm.Placed {
						w.report(replica.Key, fsm.ReportInitFailed, sup.ExitError)
					}
				}
			}
			w.settle()
		}
		if at < c.wantAt || at > c.wantAt+2 {
			t.Errorf("%s: the last replica was stopped after %d s, want %d s", name, at, c.wantAt)
		}
	}
}

func TestDrainKeepsCommandThatNoTargetCanStart(t *testing.T) {
	w := commanders(t)
	w.m.cfg.ChecksStarts = true
	w.startSet(1, sup.LocalFirst)
	w.ask(fsm.Command{Drain: &fsm.Drain{Node: "n2"}})
	w.settle()
	w.step(StartsChecked{Unfit: []bool{true}})
	w.settle()
	w.want(w.underWay() == 0 && len(w.st.Staying("n2", 9)) == 1, "staying: %v", w.st.Staying("n2", 9))
	for range 6 {
		w.step(w.renewal("n1", 0), w.renewal("n2", 0), w.renewal("n3", 0))
		w.run(second)
	}
	w.want(len(of[CheckStarts](w.seen())) == 2, "the targets were not asked again")
	w.step(StartsChecked{Unfit: []bool{false}})
	w.settle()
	w.want(w.stopping("n2") == 1, "the command was not moved once it could start")
}

// containerOnN2 starts a container on n2, which is the only node that has an image.
func containerOnN2(t *testing.T, image sup.Image) *world {
	w := commanders(t)
	w.m.cfg.HasImage = func(n sup.NodeName, _ sup.Image) bool { return n == "n2" }
	create := start("site", sup.LocalFirst, "web")
	create.StartSupervisor.Home = "n2"
	c := &create.StartSupervisor.Spec.Children[0]
	c.Behavior, c.Args = sup.ExecBehavior, sup.Args(sup.ExecArgs{Image: image})
	w.ask(create)
	w.settle()
	w.running()
	w.want(w.st.CountOn("n2") == 1, "the container does not run on n2")
	return w
}

func TestMoveWaitsUntilATargetHasTheImage(t *testing.T) {
	pinned := sup.Image("example.com/web@sha256:" + strings.Repeat("0", 64))
	pass := func(w *world, d time.Duration) {
		for range d / time.Second {
			w.step(w.renewal("n1", 0), w.renewal("n2", 0), w.renewal("n3", 0))
			w.run(second)
		}
	}
	for name, endWait := range map[string]func(*world){
		"the pull ends":    func(w *world) { w.m.cfg.HasImage = func(n sup.NodeName, _ sup.Image) bool { return n != "n1" } },
		"the wait expires": func(w *world) { pass(w, time.Duration(maxImageWait)) },
		"the node leaves":  func(w *world) { w.ask(fsm.Command{Leave: &fsm.Leave{Node: "n2", Session: w.st.Node("n2").Session}}) },
	} {
		w := containerOnN2(t, pinned)
		w.drain("n1", false)
		w.drain("n3", false)
		w.drain("n2", false)
		pass(w, time.Duration(maxImageWait)) // the time without a target does not count
		w.drain("n3", true)
		pass(w, 5*time.Second)
		w.want(w.underWay() == 0, "%s: the container was stopped before a target had its image", name)
		endWait(w)
		pass(w, 2*time.Second)
		w.want(w.stopping("n2") == 1, "%s: the container was not moved", name)
	}

	w := containerOnN2(t, "example.com/web:1")
	w.drain("n2", false)
	w.want(w.stopping("n2") == 1, "the move waits for a tag, which no node pulls in advance")
}

func TestSpreadSurvivesRestartAndRebalance(t *testing.T) {
	w := commanders(t)
	w.startOn("n1", "load", "job", 9, sup.OneForOne)
	w.startSet(3, sup.SpreadReplicas)
	for _, commands := range [][]fsm.Command{
		{{RollingRestart: &fsm.RollingRestart{Supervisor: "site"}}},
		{{Drain: &fsm.Drain{Node: "n3"}}, {Drain: &fsm.Drain{Node: "n3", Undo: true}}, {Rebalance: &fsm.Rebalance{}}},
	} {
		for _, c := range commands {
			w.ask(c)
			w.settle()
			w.want(w.underWay() == 1 || c.Drain != nil, "%d replicas are down", w.underWay())
			for range 3 {
				for n := range w.session {
					w.reportExits(n, 9)
				}
				w.settle()
				w.running()
			}
		}
		w.wantReplicas(map[sup.NodeName]int{"n1": 1, "n2": 1, "n3": 1})
	}
}

func TestSpreadKeepsPeersApart(t *testing.T) {
	w := commanders(t)
	w.startSet(3, sup.OnNode("n1"))
	cmd := start("store", sup.SpreadReplicas, "m1", "m2", "m3")
	for i := range cmd.StartSupervisor.Spec.Children {
		c := &cmd.StartSupervisor.Spec.Children[i]
		c.Behavior, c.Args = sup.ExecBehavior, sup.Args(sup.ExecArgs{Command: "etcd", Volumes: []string{string(c.ID)}})
	}
	w.ask(cmd)
	w.settle()
	nodes := map[sup.NodeName]bool{}
	for _, id := range []string{"m1", "m2", "m3"} {
		nodes[w.node(key("store", id))] = true
	}
	w.want(len(nodes) == 3, "the members are on %v, want three nodes", nodes)
}

func TestColdStartWaitsForKnownNodes(t *testing.T) {
	for _, want := range []map[sup.NodeName]int{{"n1": 2, "n2": 2, "n3": 2}, {"n1": 3, "n2": 3}} {
		w := commanders(t)
		w.startSet(6, sup.RoundRobin)
		for n, session := range w.session {
			w.apply(fsm.Entry{Commands: []fsm.Command{{Left: &fsm.Left{Node: n, Session: session}}}})
		}
		w.lead(func(c *Config) { c.Servers = []sup.NodeName{"n1"} })
		for n := range want {
			w.run(second / 2)
			w.wantReplicas(nil)
			w.join(n, "exec")
		}
		if len(want) < 3 {
			w.run(2 * second)
		}
		w.wantReplicas(want)
	}
}

// After a power cut, no node can register until the previous sessions have timed out.
func TestColdStartWaitsForRebootedNodes(t *testing.T) {
	for _, want := range []map[sup.NodeName]int{{"n1": 2, "n2": 2, "n3": 2}, {"n1": 3, "n2": 3}} {
		w := newWorld(t)
		for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
			r := w.registration(n, "exec")
			r.Instance = 1
			w.session[n] = w.apply(fsm.Entry{Commands: []fsm.Command{{Register: r}}}).Results[0].Session
		}
		w.lead()
		w.ready("n1", "n2", "n3")
		w.startSet(6, sup.RoundRobin)
		w.lead(func(c *Config) { c.Servers = []sup.NodeName{"n1"} })
		w.want(w.registerInstance(w.connect(2, sup.Session{}), 2).InUse, "the rebooted node did not have to wait")
		w.run(w.st.Lease().Wait() + ms)
		for n := range want {
			w.run(w.st.Lease().H / 6)
			w.wantReplicas(nil)
			w.join(n, "exec")
		}
		if len(want) < 3 {
			w.run(w.st.Lease().H)
		}
		w.wantReplicas(want)
	}
}

// A copy of a node that has registered in this term is no sign of a reboot.
func TestColdStartIsNotProlongedByCopy(t *testing.T) {
	w := newWorld(t)
	w.lead(func(c *Config) { c.Servers = []sup.NodeName{"n1"} })
	original := w.connect(1, sup.Session{})
	w.registerInstance(original, 1)
	w.want(w.registerInstance(w.connect(2, sup.Session{}), 2).InUse, "the copy did not have to wait")
	w.run(second)
	w.stream["n2"], w.session["n2"] = original, w.st.Node("n2").Session
	w.renew("n2", second)
	w.ask(start("site", sup.RoundRobin, "web"))
	w.run(w.st.Lease().TTL - second - ms)
	w.want(w.node(key("site", "web")) == "", "the leader did not wait for n1")
	w.run(ms)
	w.want(w.node(key("site", "web")) == "n2", "the leader still waits for n1 after a TTL")
}

// The node of web.1 falls silent just before a request that would stop web.2.
func TestPlannedStopWaitsForHeartbeatOfSibling(t *testing.T) {
	for name, request := range map[string]func(*world){
		"scale": func(w *world) {
			apply, _ := w.st.ScaleBase(&fsm.Scale{Set: key("site", "web"), Count: 1})
			apply.Spec.Children = apply.Spec.Children[:1]
			w.ask(fsm.Command{ApplyManifest: apply})
		},
		"drain": func(w *world) { w.drain("n3", false) },
		"leave": func(w *world) {
			w.from("n3", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n3"], Within: 30 * second}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := commanders(t)
			w.drain("n1", false)
			w.startSet(2, sup.SpreadReplicas)
			w.drain("n1", true)
			w.want(w.node(key("site", "web.1")) == "n2" && w.node(key("site", "web.2")) == "n3", "unexpected placement")
			w.run(10 * ms)
			request(w)
			w.step(w.renewal("n1", 2*second), w.renewal("n3", 2*second))
			w.run(600 * ms)
			w.want(w.st.Child(key("site", "web.2")).Phase == fsm.Running, "the last replica that serves was stopped")
			w.renew("n2", 2*second)
			w.settle()
			w.want(w.st.Child(key("site", "web.2")).Phase == fsm.Stopping, "the stop did not follow the heartbeat at once")
		})
	}
}

func TestNodeThatMissesHeartbeatsIsUnresponsive(t *testing.T) {
	w := commanders(t)
	w.run(900 * ms)
	w.renew("n2", 2*second)
	w.run(500 * ms)
	w.ask(start("other", nil))
	silent := w.log[len(w.log)-1].Entry.Unresponsive
	w.want(silent != nil && slices.Equal(silent.Nodes, []sup.NodeName{"n3"}), "silent: %+v", silent)
}
