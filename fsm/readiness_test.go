package fsm

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{onChild(5, placedChild, func(g *scenario, c *Child) *Command {
		return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportReadiness, Seq: g.s.index, Detail: oneOf(g, "", "503", "503")}}
	})},
	progress: func(g *scenario) *Command { // unready commands recover once nothing else is left to do
		for _, c := range g.slots((*Child).Unready) {
			if g.next() == nil && !g.s.unreachable(c) {
				return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportReadiness, Seq: c.Readiness.Seq + 1}}
			}
		}
		return nil
	},
})

func (w *world) recheck(id sup.ChildID, seq uint64, why string) {
	c := w.s.Child(key("host", id))
	w.apply(Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportReadiness, Seq: seq, Detail: why}})
}

func webReplicas(version string, n int) *ApplyManifest {
	c := exporter(version)
	c.PerNode = false
	m := spec("host")
	for i := range n {
		c.ID, c.ReplicaOf = "web."+sup.ChildID(rune('1'+i)), "web"
		m.Children = append(m.Children, c)
	}
	return &ApplyManifest{Spec: m, Home: "n1"}
}

func TestUnreadyReplicas(t *testing.T) {
	w := perNodeWorld(t)
	w.ask(Command{ApplyManifest: webReplicas("1", 2)})
	w.settle()
	first, second := key("host", "web.1"), key("host", "web.2")
	w.recheck("web.2", 3, "503")
	w.recheck("web.2", 2, "") // overtaken
	w.reboot()
	if h := w.s.Health("host"); h.Ready != 1 || h.Unready != 1 || h.Status != sup.HealthDegraded {
		t.Fatalf("Health(host) = %+v, want degraded with 1 ready and 1 unready replica", h)
	}
	if got := w.s.describeFailing(w.s.Child(second)); got != "web.2 is failing its readiness probe; see `supnode ps host`" {
		t.Fatalf("the problem is described as %q", got)
	}
	if free, _ := w.s.MoveTurnsDuring(w.s.Child(first), nil); free != 0 {
		t.Fatal("the only ready replica may move")
	}

	w.ask(Command{ApplyManifest: webReplicas("2", 2)})
	if w.s.Child(first).Phase != Running || w.s.Child(second).Phase != Stopping {
		t.Fatal("the unready replica is not replaced first")
	}
	w.report(second, ReportEnded, sup.ExitShutdown, "")
	w.apply(Command{Tick: &Tick{}})
	w.report(second, ReportRunning, "", "")
	if w.s.Child(second).Unready() {
		t.Fatal("the new incarnation inherits the unreadiness")
	}
	w.recheck("web.2", 1, "503")
	w.settle()
	w.wantHost("web.1:running:1 web.2:running:2")
	if r := w.s.Supervisor("host").Rollout; r.Status != sup.RolloutFailed || r.Failed != "web.2" {
		t.Fatalf("the rollout is %+v, want it to have failed at web.2", r)
	}
}
