package fsm

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func exporter(version string) sup.ChildSpec {
	return sup.ChildSpec{ID: "exp", Behavior: "exec", PerNode: true, Args: []json.RawMessage{json.RawMessage(version)}}.WithDefaults()
}

// perNodeWorld has the nodes n1 to n3.
func perNodeWorld(t *testing.T) *world {
	w := newWorld(t)
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		w.register(n)
	}
	return w
}

func (w *world) applyHost(children ...sup.ChildSpec) string {
	key := w.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec("host", children...), Home: "n1"}})
	w.settle()
	return key
}

func (w *world) loseHost(n sup.NodeName) {
	w.apply(Command{NodeDown: &NodeDown{Node: n, Session: w.s.Node(n).Session}})
	w.settle()
}

// wantHost compares the children of the idle supervisor host, each written as ID:STATUS[:ARG].
func (w *world) wantHost(want string) {
	w.t.Helper()
	var got []string
	sv := w.s.supervisors.Get("host")
	for c := range sv.children.All() {
		text := fmt.Sprintf("%s:%s", c.Key.Child, c.Status(w.s.clock))
		for _, arg := range c.Spec.Args {
			text += ":" + string(arg)
		}
		got = append(got, text)
	}
	if got := strings.Join(got, " "); got != want || !sv.idle() {
		w.t.Fatalf("got  %s, operation %+v\nwant %s", got, sv.record.Op, want)
	}
}

func TestPerNodeSetFollowsNodes(t *testing.T) {
	w := perNodeWorld(t)
	w.register("other", "go")
	w.loseHost("n3")
	children := []sup.ChildSpec{child("a", sup.Permanent), exporter("1"), child("z", sup.Permanent)}
	w.applyHost(children...)
	w.wantHost("a:running exp@n1:running:1 exp@n2:running:1 exp@n3:pending:1 z:running")
	if h := w.s.Health("host"); h.Status != sup.HealthHealthy {
		t.Fatalf("the member of a down node affects health: %+v", h)
	}
	etag := w.s.ETag("host")

	w.register("n0")
	w.ask(Command{ForgetNode: &ForgetNode{Node: "n3"}})
	w.ask(Command{Drain: &Drain{Node: "n2"}})
	w.report(key("host", "exp@n2"), ReportEnded, sup.ExitError, "")
	w.ask(Command{TerminateChild: &TerminateChild{Key: key("host", "exp@n1")}})
	if p := w.last.Results[0].Problem; p == nil || p.Code != sup.CodeConflict {
		t.Fatalf("terminating a member: %v", p)
	}
	w.settle()
	w.reboot()
	w.wantHost("a:running exp@n0:running:1 exp@n1:running:1 exp@n2:running:1 z:running")
	switch stay := w.s.Staying("n2", 10); {
	case len(stay) > 0:
		t.Fatalf("Staying(n2) = %v, want no children", stay)
	case w.s.PerNodeCountOn("n2") != 1:
		t.Fatalf("PerNodeCountOn(n2) = %d, want 1", w.s.PerNodeCountOn("n2"))
	case w.s.CountOf("host", "n2") != 0:
		t.Fatalf("CountOf(host, n2) = %d, want 0 because a member is no ordinary child", w.s.CountOf("host", "n2"))
	}
	declared := spec("host", children...)
	export, _ := w.s.Manifest("host", 0)
	changes, _ := w.s.Changes(&declared)
	history, _ := w.s.History("host")
	if len(changes)+len(export.Diff(declared)) > 0 {
		t.Fatalf("after the nodes changed, the manifest has the changes %v and the export %s, want it as declared",
			changes, compact(export))
	}
	if len(history) != 1 {
		t.Fatalf("after the nodes changed, the history is %v, want one revision", history)
	}
	if w.s.ETag("host") != etag {
		t.Fatalf("after the nodes changed, the ETag is %v, want %v as before", w.s.ETag("host"), etag)
	}

	w.ask(Command{StopSupervisor: &StopSupervisor{Name: "host"}})
	w.settle()
	w.register("n4")
	w.register("n0", "go")
	w.ask(Command{ResumeSupervisor: &ResumeSupervisor{Name: "host"}})
	w.settle()
	w.wantHost("a:running exp@n1:running:1 exp@n2:running:1 exp@n4:running:1 z:running")
}

func TestPerNodeRolloutSkipsAbsentAndBrokenMembers(t *testing.T) {
	keep := func(version string) sup.ChildSpec {
		c := exporter(version)
		c.OnDisconnect = sup.DisconnectKeep
		return c
	}
	w := perNodeWorld(t)
	w.applyHost(keep("1"))
	w.loseHost("n3")
	for range 4 { // more than the supervisor's intensity allows
		w.report(key("host", "exp@n2"), ReportEnded, sup.ExitError, "")
	}
	w.wantHost("exp@n1:running:1 exp@n2:backoff:1 exp@n3:disconnected:1")

	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec("host", keep("2"))}})
	w.report(key("host", "exp@n1"), ReportEnded, sup.ExitShutdown, "")
	w.apply(Command{Tick: &Tick{}})
	w.report(key("host", "exp@n1"), ReportInitFailed, "", "bad release")
	w.settle()
	w.wantHost("exp@n1:running:1 exp@n2:backoff:1 exp@n3:disconnected:1")

	w.applyHost(keep("3"))
	w.wantHost("exp@n1:running:3 exp@n2:running:3 exp@n3:disconnected:3")
	if h := w.s.Health("host"); h != (sup.Health{Status: sup.HealthHealthy, Ready: 2, Desired: 2, Disconnected: 1}) {
		t.Errorf("health %+v, want the lost member not to be desired", h)
	}
	switch r := w.s.Supervisor("host").Rollout; {
	case r.Status != sup.RolloutSucceeded || r.Skipped != 2:
		t.Fatalf("the rollout is %+v, want it to have succeeded with 2 members skipped", r)
	case w.s.Child(key("host", "exp@n3")).Why != whyRestart:
		t.Fatalf("the absent member is %s, want it marked for a restart", compact(w.s.Child(key("host", "exp@n3"))))
	}
}

func TestStartDoesNotWaitForDisconnectedMember(t *testing.T) {
	const set = `{"id": "exp", "command": "/$V", "per_node": true, "on_disconnect": "keep"}`
	for _, before := range []string{"nodes n1 n2", "nodes n1 n2 | start app | finish"} {
		p := newPlayer(t, format.Version)
		p.run(before)
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, set, "v1")}})
		p.run("leader | running app/exp@n1 | down n2 | leader")
		p.want("operation", p.s.Supervisor("app").Op == nil, "true")
		p.run("register n2 resumes=y | finish")
		p.want("members", p.versions("app"), "[v1 v1]")
	}
}

func TestScalingLeavesPerNodeMembersUnchanged(t *testing.T) {
	const children = `{"id": "exp", "command": "/$V", "per_node": true}, {"id": "web", "command": "/v0", "count": 1}`
	p := newPlayer(t, format.Version)
	p.run("nodes n1 n2")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v1")}})
	p.run("finish")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v2")}})
	p.run("ended app/exp@n1 shutdown | leader | running app/exp@n1 | ended app/exp@n2 shutdown | leader | initfailed app/exp@n2 no | finish")
	p.want("after the failure", strings.Join(p.versions("app"), " "), "v2 v1 v0")

	apply, refusal := resolveScale(p.s, &Scale{Set: key("app", "web"), Count: 2})
	if refusal != nil {
		t.Fatalf("scaling app/web to 2 was refused: %v", refusal)
	}
	p.ask(Command{ApplyManifest: apply})
	p.run("finish")
	p.want("after scaling", strings.Join(p.versions("app"), " "), "v2 v1 v0 v0")
}

func TestOldChildrenReturnIfAPerNodeSetFails(t *testing.T) {
	const perNode, members = "{'per_node': true}", "web@n1 web@n2 web@n3"
	for name, c := range map[string]struct {
		before, after string
		fails         sup.ChildID
		left          string // the children after that failure
	}{
		"a set is updated":           {"web=a" + perNode, "web=b" + perNode, "web@n1", members},
		"a set becomes one child":    {"web=a" + perNode, "web=b", "web", members},
		"a set becomes replicas":     {"web=a" + perNode, "web=b{'count': 2}", "web.1", members},
		"a set is added":             {"db=a", "db=a web=b" + perNode, "web@n1", "db " + members},
		"one child becomes a set":    {"web=a", "web=b" + perNode, "web@n1", "web"},
		"replicas become a set":      {"web=a{'count': 2}", "web=b" + perNode, "web@n2", "web.1 web.2"},
		"a set replaces another one": {"old=a" + perNode, "web=b" + perNode, "web@n1", "old@n1 old@n2 old@n3"},
		"a set replaces a child":     {"old=a", "web=b" + perNode, "web@n3", "old"},
	} {
		t.Run(name, func(t *testing.T) {
			playReshape(t, c.before, c.after,
				fmt.Sprintf("deploy | until %s | initfailed app/%[1]s no | finish | rollout failed | = %s", c.fails, c.left))
		})
	}
}

func TestPerNodeScheduleWaitsForItsNode(t *testing.T) {
	c := exporter("1")
	c.Restart, c.Schedule = "", &sup.Schedule{Cron: "@hourly"}
	w := perNodeWorld(t)
	w.applyHost(c)
	w.loseHost("n3")
	w.wantHost("exp@n1:idle:1 exp@n2:idle:1 exp@n3:idle:1")
	lost := key("host", "exp@n3")
	if w.s.MayAdvance(w.s.Child(lost)) || !w.s.MayAdvance(w.s.Child(key("host", "exp@n2"))) {
		t.Fatal("only the schedule on the down node must wait")
	}
	switch changed := w.register("n3").Changed; {
	case len(changed) != 1 || changed[0] != lost:
		t.Fatalf("registering n3 reported %v as changed, want only %s", changed, lost)
	case !w.s.MayAdvance(w.s.Child(lost)):
		t.Fatalf("MayAdvance(%s) = false after its node returned, want true", lost)
	}
}
