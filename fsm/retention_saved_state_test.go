package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// ids lists the children of a supervisor.
func (p *player) ids(n sup.Name) string {
	var ids []string
	children, _ := p.s.Children(n, "", 100, nil)
	for _, c := range children {
		ids = append(ids, string(c.ID))
	}
	return strings.Join(ids, " ")
}

// fill gives a template supervisor a key for each kind of state, one without, and two workers.
func (p *player) fill(n sup.Name) {
	for _, id := range []sup.ChildID{"saved", "alarm", "mail"} {
		p.getOrStart(key(n, id), "7")
	}
	p.getOrStart(key(n, "empty"))
	p.run(fmt.Sprintf("spawn %s | spawn %[1]s | finish | keep %[1]s/saved 1 | keep %[1]s/child_5 2", n))
	p.apply(Command{Checkpoint: &Checkpoint{Key: key(n, "alarm"), Alarms: &Alarms{Due: 1, Data: []byte("a")}, OnlyAlarms: true}})
	p.send(key(n, "empty"), key(n, "mail"))
}

func (p *player) send(from, to sup.Key) {
	sends := []Send{{Name: to.String(), To: to}}
	p.apply(Command{Checkpoint: &Checkpoint{Key: from, Inc: p.s.Child(from).Inc, Seq: p.s.index, OnlyAlarms: true, Sends: sends}})
}

func TestWhichTemplateChildrenReturn(t *testing.T) {
	const (
		top      = "app strategy=simple_one_for_one template=:permanent max=0/5s"
		nested   = "app a keys{template,0/5s;} strategy=rest_for_one"
		stop     = "stop app | finish | reboot | "
		crash    = "ended app/child_6 error | finish | "
		stateful = "saved alarm mail"
		all      = stateful + " empty child_5 child_6"
	)
	for _, c := range []struct{ manifest, script, want string }{
		{top, stop + "resume app", all},
		{top, stop + "start % keep_data=1", stateful + " empty child_5"},
		{top, crash + "start % keep_data=1", all},
		{top, stop + "apply %", stateful + " child_5"},
		{top, crash + "apply % max_children=1", stateful + " child_5"},
		{top, stop + "most 1 | apply % | reboot | carryon | most 0 | carryon", stateful + " child_5"},
		{top, stop + "apply app a | resume app", all},
		{top, stop + "start % | purge app | start %", ""},
		{nested, "restart app/keys", stateful},
		{nested, "ended app/a error", stateful},
		{nested, "ended app/keys/child_6 error", stateful},
		{nested, "down n1 | nodes n2", stateful},
		{nested, "restart app/keys | keep app/keys/empty 3 seq=999", stateful + " empty"},
		{nested, "terminate app/keys/mail | restart app/keys", "saved alarm"},
		{nested, "halt app/keys | finish | apply % b | finish | restart app/keys", stateful},
		{nested, "apply app a keys{;x} strategy=rest_for_one", all},
		{nested, "apply app a strategy=rest_for_one | finish | apply %", stateful},
		{nested, "terminate app/keys | finish | apply %", ""},
		{nested, stop + "resume app", stateful},
		{nested, stop + "start % keep_data=1", stateful},
		{nested, stop + "apply %", stateful},
		{nested, stop + "apply app keys{;x} | resume app", stateful},
		{nested, stop + "start % | apply %", stateful},
		{nested, stop + "start % | purge app | start %", ""},
	} {
		t.Run(c.script, func(t *testing.T) {
			p, n := newPlayer(t, format.Version), sup.Name("app")
			if c.manifest == nested {
				n = "app/keys"
			}
			p.run("nodes n1 | start " + c.manifest + " | finish")
			p.fill(n)
			p.run(strings.ReplaceAll(c.script, "%", c.manifest) + " | finish | reboot")
			p.want("children", p.ids(n), c.want)
			if c.want == "" {
				p.wantCheckpoints("")
				return
			}
			saved := p.s.Child(key(n, "saved"))
			p.want("key", fmt.Sprintf("%s %s %s", saved.Phase, saved.Spec.Args, saved.Kept.State), "running [7] 1")
			p.want("alarm", p.s.Child(key(n, "alarm")).Kept.Alarms.Due, "1")
		})
	}
}

func TestWhichAddedChildrenReturn(t *testing.T) {
	const stop = "stop app | finish | "
	for _, c := range []struct{ to, script, want string }{
		{"app", stop + "resume app", "sub worker job plain holder"},
		{"app", stop + "start app sub{;} keep_data=1", "sub worker plain holder"},
		{"app", stop + "apply app sub{;}", "sub"},
		{"app/sub", "restart app/sub", "holder"},
		{"app/sub", stop + "apply app sub{;}", "holder"},
	} {
		p := newPlayer(t, format.Version)
		p.run(strings.ReplaceAll(`nodes n1 | start app sub{;} | add % worker | add % job:transient | add % once:temporary | add % plain{;x} |
			add % holder{;keys{template;}} | finish | ended %/job normal`, "%", c.to))
		keys := sup.Name(c.to + "/holder/keys")
		p.fill(keys)
		salvaged, _, err := p.s.salvage()
		p.want("salvaged", fmt.Sprintf("%v %s", err, salvaged.Child(key(keys, "saved")).Kept.State), "<nil> 1")
		p.run(c.script + " | finish")
		p.want(c.script, p.ids(sup.Name(c.to)), c.want)
		p.want("keys", p.ids(keys) == "saved alarm mail", fmt.Sprint(strings.Contains(c.want, "holder")))
	}
}

func TestAddedSubtreeWithAPortReturns(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app sub{;} | finish")
	add := p.command(strings.Fields("add app/sub holder{;web,keys{template;}}"))
	add.StartChild.Spec.Supervisor.Children[0].Port = 8000
	p.ask(add)
	p.run("finish")
	p.fill("app/sub/holder/keys")
	p.run("restart app/sub | finish")
	p.want("children", p.ids("app/sub"), "holder")
	p.want("keys", p.ids("app/sub/holder/keys"), "saved alarm mail")
}

func TestFailedStartWithTemporaryTemplateKeepsKeys(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a keys{template;} | finish")
	p.fill("app/keys")
	p.run("stop app | finish")
	c := p.command(strings.Fields("apply app a keys{template;}"))
	c.ApplyManifest.Spec.Children[1].Supervisor.ChildTemplate.Restart = sup.Temporary
	p.ask(c)
	p.run("initfailed app/a no | finish | resume app | finish")
	p.want("keys", p.ids("app/keys"), "saved alarm mail")
	p.wantCheckpoints("app/keys/alarm= app/keys/saved=1")
}

func TestApplyOfFormat11RerunsBatchOnlyAfterAutoShutdown(t *testing.T) {
	const batch = "app *job:transient keys{template;} auto=any_significant"
	for end, want := range map[string]string{"stop app": "app/job=9 ", "ended app/job normal": ""} {
		p := newPlayer(t, beforeLastingState)
		p.run("nodes n1 | start " + batch + " | finish | keep app/job 9")
		p.fill("app/keys")
		p.run(end + " | finish | reboot | apply " + batch + " | finish")
		p.wantCheckpoints(want + "app/keys/alarm= app/keys/saved=1")
	}
}

func TestFailingReturnedChildBacksOff(t *testing.T) {
	for _, start := range []string{"resume app", "start app a max=0/5s keep_data=1"} {
		for child, worker := range map[string]string{"d": "app/d", "d{;x}": "app/d/x"} {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | start app a max=0/5s | add app " + child + " | finish | keep " + worker + " 1 | stop app | finish | " + start)
			p.run(strings.Repeat("initfailed "+worker+" no | advance 1m | leader | ", 5) + "running app/a")
			p.wantOutcome("")
			p.wantCheckpoints(worker + "=1")
			p.run("terminate app/d | finish")
			p.want("children", p.ids("app"), "a")
		}
	}
}

func TestFirstStartChildMayRepeatReturnedChild(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app | add app d#1 | finish | stop app | finish | start app keep_data=1 | add app d#2")
	p.wantOutcome(sup.CodeDuplicateChild)
	p.run("add app d#1")
	p.wantOutcome("pending")
	p.run("finish")
	p.wantOutcome("")
	p.run("add app d#1")
	p.wantOutcome(sup.CodeDuplicateChild)
}

func TestApplyChecksReturningChildren(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app | add app d+keep | finish | stop app | finish | start app a strategy=one_for_all keep_data=1")
	p.wantOutcome(sup.CodeInvalidSpec)
	p.run("start tree sub{;} | add tree/sub holder{;w&main,keys{template;}} | finish")
	p.fill("tree/sub/holder/keys")
	p.run("stop tree | finish | start other w&main | finish | apply tree sub{;}")
	p.wantOutcome(sup.CodeNameTaken)
}

func (p *player) rollBack(k sup.Key) {
	p.apply(Command{Report: &Report{Key: k, Inc: p.s.Child(k).Inc, Kind: ReportEnded, Reason: sup.ExitError, RolledBack: true}})
}

func TestRollbackRestartsChildAlone(t *testing.T) {
	for _, strategy := range []string{"one_for_one", "one_for_all"} {
		for _, child := range []string{"a", "*a:transient", "*a:temporary"} {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | start app " + child + " b max=0/5s auto=any_significant strategy=" + strategy + " | finish | keep app/a 1")
			p.rollBack(key("app", "a"))
			p.want("paced", p.status("a"), "backoff")
			p.run("advance 1s | leader | initfailed app/a no")
			p.want("after a failed init", p.status("a"), "backoff")
			p.run("advance 1m | finish")
			p.wantChildren("app", "[a[]:running[] b[]:running[]]")
			p.want("restarts of the sibling", p.s.Child(key("app", "b")).RestartCount, "0")
			p.wantCheckpoints("app/a=1")
		}
	}
}

func TestRollbackDoesNotFailRollout(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a#1 b#1 | finish")
	c := p.command(strings.Fields("apply app a#2 b#2"))
	c.ApplyManifest.Spec.Children[0].Update = &sup.Update{MinHealthyTime: 5e9}
	c.ApplyManifest.Spec.Children[1].After = []sup.ChildID{"a"}
	p.ask(c)
	p.run("finish")
	p.wantOutcome("pending")
	p.rollBack(key("app", "a"))
	p.run("advance 1s | finish | advance 1m | finish")
	p.wantOutcome("")
}

func TestPurgeKeepsMessagesThatCanBeReceived(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a | start live a keys{template;} | start down keys{template;} | add down d | finish")
	for _, to := range []sup.Key{
		key("live", "a"), key("live/keys", "new"), key("down", "d"), key("down/keys", "new"),
		key("app", "a"), key("live", "typo"), key("typo", "a"),
	} {
		p.send(key("app", "a"), to)
	}
	p.send(key("live", "a"), key("app", "a"))
	p.run("stop app | stop down | finish")
	purge := func(n sup.Name) string {
		o, _, _ := p.s.Outcome(p.ask(Command{PurgeSupervisor: &PurgeSupervisor{Name: n}}))
		return fmt.Sprintf("%d deleted, %d waiting, %d left", o.DeletedMessages, o.WaitingMessages, len(slices.Collect(p.s.Messages("app"))))
	}
	p.want("sender", purge("app"), "3 deleted, 1 waiting, 4 left")
	p.want("recipient", purge("down"), "0 deleted, 2 waiting, 4 left")
	p.want("sender again", purge("app"), "2 deleted, 1 waiting, 2 left")
}

func TestStoppedSupervisorsWithoutStateAreEvictedFirst(t *testing.T) {
	p := newPlayer(t, beforeLastingState)
	p.run("nodes n1 | start app a | finish")
	var jobs []Command
	mail := &Checkpoint{}
	for i := range MaxStopped {
		n := sup.Name(fmt.Sprint("job", i))
		jobs = append(jobs, Command{StartSupervisor: &StartSupervisor{Spec: spec(n)}}, Command{StopSupervisor: &StopSupervisor{Name: n}})
		if i != 5 {
			mail.Sends = append(mail.Sends, Send{Name: string(n), To: key(n, "a")})
		}
	}
	p.write("a", mail)
	p.apply(jobs...)
	for _, step := range [][2]string{{"stop app", "job5"}, {"start x | stop x", "job0"}, {"start y | stop y", "x"}} {
		p.run(step[0] + " | finish")
		p.want(step[1], p.s.Supervisor(sup.Name(step[1])), "<nil>")
	}
}

func TestDryRunWarnsBeforeKeysAreRemoved(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a keys{template,0/5s;} | finish")
	warnings := func(id sup.ChildID) string {
		child := sup.ChildSpec{ID: id, Supervisor: &sup.Spec{Strategy: sup.SimpleOneForOne}}
		return strings.Join(p.s.CheckpointWarnings(&sup.Spec{Name: "app", Children: []sup.ChildSpec{child}}), "\n")
	}
	p.want("the warnings without keys", warnings("renamed"), "")
	p.fill("app/keys")
	p.want("the warnings for the same ID", warnings("keys"), "")
	if got := warnings("renamed"); !strings.Contains(got, "app/keys are retained") {
		t.Errorf("renaming the supervisor gives the warnings %q", got)
	}
}

func TestKeyThatSavesDuringAChangeOfStrategyKeepsItsState(t *testing.T) {
	const changed = "apply app keys{;x} | finish"
	for script, want := range map[string]string{
		changed:                          "alice",
		"stop app | finish | " + changed: "alice",
		"apply app a | finish":           "alice",
	} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start app keys{template;} | finish")
		p.ask(Command{Activate: &Activate{Key: key("app/keys", "alice"), Create: true}})
		p.run("finish | apply app keys{;x} | keep app/keys/alice 1 | finish | reboot")
		p.want("children", p.ids("app/keys"), "x")
		p.wantRetained("app/keys:exec:1")
		p.run(script + " | apply app keys{template;} | finish")
		p.want(script, p.ids("app/keys"), want)
	}
}

func TestReturningKeysAreNoDrift(t *testing.T) {
	for n, manifest := range map[sup.Name]string{"app": "app strategy=simple_one_for_one template=:permanent", "app/keys": "app keys{template;}"} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start " + manifest + " | finish")
		p.fill(n)
		p.run("stop app | finish | apply " + manifest)
		p.wantOutcome("")
		p.want("drift", p.s.Apart("app", nil), "[]")
	}
}
