package fsm

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// deployed returns a player that runs version v1 of a deployment on two nodes.
func deployed(t *testing.T, children string) *player {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 n2")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v1")}})
	p.run("finish")
	return p
}

func (p *player) passivate(k sup.Key) {
	p.apply(Command{Passivate: &Passivate{Key: k, Inc: p.s.Child(k).Inc}})
	p.run("finish")
	p.want("status", p.s.Child(k).Status(p.s.clock), "passive")
}

func TestFailedApplyKeepsOmittedSchedule(t *testing.T) {
	const children = `{"id": "web", "command": "/$V"}, {"id": "backup-$V", "command": "/$V", "schedule": {"every": "1h"}}`
	p := deployed(t, children)
	apply := Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v2")}}
	p.ask(apply)
	p.run("ended app/web shutdown | leader | initfailed app/web no | finish")
	p.want("after the failure", p.versions("app"), "[v1 v1:idle]")
	p.ask(apply)
	p.run("finish")
	p.want("after the retry", p.versions("app"), "[v2 v2:idle]")
}

func TestFailedApplyKeepsOmittedPassiveChild(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("register n1 exec go | start app a#1 b!go&main | finish")
	p.passivate(key("app", "b"))
	p.run("apply app a#2 | ended app/a shutdown | leader | initfailed app/a no | finish")
	p.want("names", p.s.allNames(), "[{main app/b}]")
	p.run("apply app a#2 | finish")
	p.want("children", p.s.CountChildren("app"), "1")
}

func TestSchedulesDoNotRaiseRolloutLimit(t *testing.T) {
	const children = `{"id": "a", "command": "/$V"}, {"id": "b", "command": "/$V"},
		{"id": "job", "count": 6, "command": "/job", "schedule": {"every": "1h"}}`
	p := deployed(t, children)
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v2")}})
	p.want("services", p.versions("app")[:2], "[v1:stopping v1]")
}

func TestSchedulesReserveNoCapacityInPreflight(t *testing.T) {
	p := deployed(t, "")
	m := deployment(t, `{"id": "job", "count": 3, "max_per_node": 1, "command": "/job", "schedule": {"every": "1h"}}`, "")
	changes, _ := p.s.Changes(&m)
	for _, start := range p.s.Starts(&m, changes, 10) {
		p.want("nodes for "+start.Key.String(), len(start.Nodes), "2")
	}
}

func TestRollbackDoesNotWaitForDisconnectedReplica(t *testing.T) {
	const children = `{"id": "web", "command": "/$V", "count": 2, "max_per_node": 1, "on_disconnect": "keep"}`
	p := deployed(t, children)
	away := p.s.Child(key("app", "web.2"))
	p.apply(Command{NodeDown: &NodeDown{Node: away.Node, Session: away.Session}})
	for _, version := range []string{"v2", "v1"} {
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, version), Force: true}})
		p.want("web.1", p.s.Child(key("app", "web.1")).Status(p.s.clock), "stopping")
		p.run("ended app/web.1 shutdown | leader | running app/web.1 | reboot")
		p.want("replicas", p.versions("app"), "["+version+" v1:disconnected]")
	}
	p.wantOutcome("")
	p.run("nodes " + string(away.Node) + " | finish")
	p.want("replicas", p.versions("app"), "[v1 v1]")
}

func TestActivationDuringBadRolloutDoesNotStopSupervisor(t *testing.T) {
	const manifest = "app strategy=simple_one_for_one max=0/5s template=:permanent!go"
	p, k := newPlayer(t, format.Version), key("app", "child_2")
	p.run("register n1 go | start " + manifest + " | spawn app 1 | spawn app 2 | finish")
	p.passivate(k)
	apply := p.command(strings.Fields("apply " + manifest))
	apply.ApplyManifest.Spec.ChildTemplate.Args = sup.Args("bad")
	p.ask(apply)
	p.ask(Command{Activate: &Activate{Key: k}})
	p.run("leader | initfailed app/child_2 no")
	p.want("supervisor", p.s.Supervisor("app").Status, "running")
	p.run("ended app/child_1 shutdown | leader | initfailed app/child_1 no")
	p.run("advance 1m | leader | initfailed app/child_2 no | advance 1m | finish")
	p.want("status", p.s.Child(k).Status(p.s.clock), "running")
	p.want("first arg", string(p.s.Child(k).Spec.Args[0]), "2")
}

func TestScaleDoesNotRemoveDynamicChildOfSubtree(t *testing.T) {
	p := deployed(t, `{"id": "tier", "supervisor": {"children": [{"id": "web", "command": "/$V", "count": 2}]}}`)
	scale := &Scale{Set: key("app/tier", "web"), Count: 3}
	p.run("add app/tier extra | finish")
	if _, problem := p.s.ScaleBase(scale); problem == nil || !strings.Contains(problem.Detail, "app/tier/extra") {
		t.Errorf("got %v, want a conflict that names the child", problem)
	}
	p.run("terminate app/tier/extra | finish")
	if _, problem := p.s.ScaleBase(scale); problem != nil {
		t.Errorf("ScaleBase after the dynamic child was terminated = %v, want no problem", problem)
	}
}

func TestConditionalApplyDoesNotRerunFinishedChild(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a | finish | add app once:temporary | finish")
	exported, _ := p.s.ScaleBase(&Scale{Set: key("app", "a")})
	p.run("ended app/once normal")
	p.ask(Command{ApplyManifest: exported})
	p.wantOutcome(sup.CodeETagMismatch)
}

func TestApplyAcrossUpgradeDeletesOmittedCheckpoint(t *testing.T) {
	p := newPlayer(t, 2)
	p.run("nodes n1 | start app a b | finish | keep app/b 1 | apply app a | upgrade 3 | finish")
	p.wantCheckpoints("")
}

func TestRevertedRenameIsSupervisedAsBefore(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app old | finish | apply app new | ended app/old shutdown | leader | initfailed app/new no")
	p.run("down n1 | leader | nodes n1 | finish")
	p.want("children", p.s.CountChildren("app"), "1")
}

func TestApplyKeepsCheckpointOfDeclaredChildThatFailsToStart(t *testing.T) {
	p := newPlayer(t, beforeLastingState)
	p.run("nodes n1 | start app a#1 | finish | add app b | keep app/b 1 | apply app a#2 b | initfailed app/b no | finish")
	p.wantCheckpoints("app/b=1")
}

func TestS50FailedRenameRestoresChildToItsPlace(t *testing.T) {
	for version, first := range map[int]string{9: "false", format.Version: "true"} {
		p := newPlayer(t, version)
		p.run("nodes n1 | start app db web | finish | apply app db2 web | ended app/db shutdown | leader | initfailed app/db2 no | finish")
		p.wantOutcome(sup.CodeInitFailed)
		p.want("db precedes web", p.s.Child(key("app", "db")).Order < p.s.Child(key("app", "web")).Order, first)
	}
}

func TestS50FailedApplyKeepsNewDependencyBeforeItsDependent(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.deploy(`{"id": "web", "command": "/v1"}, {"id": "z", "command": "/v1"}`, "v1")
	p.run("finish")
	p.deploy(`{"id": "db", "command": "/v1"}, {"id": "web", "command": "/v2", "after": ["db"]}, `+
		`{"id": "z", "command": "/v2", "after": ["web"], "selector": {"node": "n9"}}`, "v2")
	p.run("finish")
	p.wantOutcome(sup.CodeNoAvailableNode)
	p.want("db precedes web", p.s.Child(key("app", "db")).Order < p.s.Child(key("app", "web")).Order, "true")
}
