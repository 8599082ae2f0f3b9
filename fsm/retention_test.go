package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func newPlayer(t *testing.T, version int) *player {
	p := &player{world: newWorldOf(t, version)}
	p.keeps, p.eager = true, true
	return p
}

// run plays commands of TestRules that are separated by "|", and "resume SUP" and "purge SUP".
func (p *player) run(script string) {
	p.t.Helper()
	for order := range strings.SplitSeq(script, "|") {
		switch verb, name, _ := strings.Cut(strings.TrimSpace(order), " "); verb {
		case "resume":
			p.ask(Command{ResumeSupervisor: &ResumeSupervisor{Name: sup.Name(name)}})
		case "purge":
			p.ask(Command{PurgeSupervisor: &PurgeSupervisor{Name: sup.Name(name)}})
		default:
			p.do(order)
		}
	}
}

func (p *player) want(what string, got any, want string) {
	p.t.Helper()
	if fmt.Sprint(got) != want {
		p.t.Fatalf("%s: got %v, want %s\n%s", what, got, want, &p.out)
	}
}

// wantOutcome checks the last request; the empty code means success.
func (p *player) wantOutcome(code sup.Code) {
	p.t.Helper()
	got := sup.Code("")
	if o, _, _ := p.s.Outcome(fmt.Sprint("k", p.keys)); o == nil {
		got = "pending"
	} else if o.Problem != nil {
		got = o.Problem.Code
	}
	p.want("outcome", got, string(code))
}

func (p *player) wantCheckpoints(want string) {
	p.t.Helper()
	var all []string
	for k := range storedCheckpoints(p.s) {
		if kept, _ := p.s.Checkpoint(k); kept != nil {
			all = append(all, fmt.Sprintf("%s=%.8s", k, kept.State))
		}
	}
	slices.Sort(all)
	p.want("checkpoints", strings.Join(all, " "), want)
}

// wantChildren checks the ID, args, status and names of each child.
func (p *player) wantChildren(n sup.Name, want string) {
	p.t.Helper()
	var got []string
	children, _ := p.s.Children(n, "", 10, nil)
	for _, c := range children {
		got = append(got, fmt.Sprintf("%s%s:%s%s", c.ID, c.Args, c.Status, c.Names))
	}
	p.want("children", got, want)
}

func (p *player) revisions(n sup.Name) (numbers []uint64) {
	list, _ := p.s.History(n)
	for _, r := range list {
		numbers = append(numbers, r.Revision)
	}
	return numbers
}

// TestStateBelongsToItsPath has the rules of later versions.
func TestCheckpointLifetimeInFormat11(t *testing.T) {
	const (
		manifest = "app a sub{;x} max=0/5s"
		both     = "app/a=1 app/sub/x=2"
		crash    = "ended app/a error | finish | "
		stop     = "stop app | finish | "
		rename   = "apply app b sub{;x} | ended app/a shutdown | leader | "
		typo     = "start app a typo | running app/a | keep app/a 9 | initfailed app/typo no | finish | "
	)
	for name, c := range map[string]struct{ script, want string }{
		"subtree restart":           {"restart app/sub", both},
		"subtree replaced":          {"apply app a sub{one_for_all;x,y}", both},
		"dynamic child of subtree":  {"add app/sub d | finish | keep app/sub/d 3 | restart app/sub", both},
		"temporary child exits":     {"add app t:temporary | finish | keep app/t 3 | ended app/t normal", both},
		"start_child fails":         {"add app d | keep app/d 3 | initfailed app/d no", both},
		"terminate":                 {"terminate app/sub", "app/a=1"},
		"terminate, then stop":      {"terminate app/a | stop app", "app/sub/x=2"},
		"apply omits":               {rename + "finish", "app/sub/x=2"},
		"apply omits and reverts":   {rename + "initfailed app/b no", both},
		"worker becomes supervisor": {"apply app a{;y} sub{;x}", "app/sub/x=2"},
		"...and is reverted":        {"apply app a{;y} sub{;x} | ended app/a shutdown | leader | initfailed app/a/y no", both},
		"stop interrupts apply":     {rename + stop + "resume app", both},
		"stop, resume":              {stop + "reboot | resume app", both},
		"stop, start":               {stop + "start " + manifest, ""},
		"stop, failed start":        {stop + typo + "resume app", both},
		"stop, cancelled start":     {stop + "start app z | " + stop + "resume app", both},
		"stop, failed resume":       {stop + "resume app | initfailed app/a no", both},
		"stop, delete one":          {stop + "keep app/a by=hand | resume app", "app/sub/x=2"},
		"stop, stale write":         {stop + "keep app/a 9 inc=1.3 | keep app/a inc=1.3", both},
		"keep_data":                 {stop + "start app z keep_data=1 | reboot", both},
		"keep_data, staged":         {stop + "stage 0 a z key=big | start app key=big staged=2 keep_data=1", both},
		"keep_data, twice":          {stop + "start app z keep_data=1 | finish | " + stop + "start app a keep_data=1", both},
		"keep_data, failed start":   {stop + "start app a z keep_data=1 | initfailed app/z no", both},
		"...and a plain start":      {stop + "start app a z keep_data=1 | initfailed app/z no | finish | start app a", ""},
		"keep_data, failed apply":   {rename + stop + "start app z keep_data=1", both},
		"keep_data, temporary":      {"apply app a:temporary sub{;x} | finish | " + stop + "start app z keep_data=1", both},
		"keep_data, apply omits":    {stop + "start app z keep_data=1 | finish | apply app a", "app/a=1"},
		"stop, purge":               {stop + "purge app", ""},
		"intensity, start":          {crash + "start " + manifest, both},
		"intensity, apply omits":    {crash + "apply app a", "app/a=1"},
		"intensity, failed start":   {crash + typo + "start " + manifest, "app/a=9 app/sub/x=2"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, beforeLastingState)
			p.run("nodes n1 | start " + manifest + " | finish | keep app/a 1 | keep app/sub/x 2 | " + c.script + " | finish | reboot")
			p.wantCheckpoints(c.want)
		})
	}
}

func TestKeepDataGivesDynamicChildrenTheNewTemplate(t *testing.T) {
	const start = "start jobs strategy=simple_one_for_one keep_data=1 template=:"
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | " + start + `permanent | spawn jobs 1 | spawn jobs 2 | spawn jobs 3 | finish | keep jobs/child_1 one | keep jobs/child_2 two |
		name jobs/child_1 main | halt jobs/child_2 | terminate jobs/child_3 | finish | stop jobs | finish | start jobs a keep_data=1`)
	p.wantOutcome(sup.CodeInvalidSpec)
	p.run("most 1 | " + start + "temporary | stop jobs | finish") // the stop interrupts the start
	p.run(start + "transient | reboot | carryon | finish")
	p.wantOutcome("")
	p.run("spawn jobs 4 | finish")
	p.wantChildren("jobs", "[child_1[1]:running[main] child_2[2]:stopped[] child_4[4]:running[]]")
	for _, id := range []sup.ChildID{"child_1", "child_2", "child_4"} {
		p.want("restart", p.s.Child(sup.Key{Supervisor: "jobs", Child: id}).Spec.Restart, "transient")
	}
	p.wantCheckpoints("jobs/child_1=one jobs/child_2=two")
}

func TestResumeRestoresDynamicChildren(t *testing.T) {
	const start = "start jobs strategy=simple_one_for_one template=:permanent max=0/5s"
	p := newPlayer(t, beforeLastingState)
	p.run("nodes n1 | " + start + ` | spawn jobs 1 | spawn jobs 2 | spawn jobs 3 | finish | keep jobs/child_1 one |
		name jobs/child_1 main | halt jobs/child_2 | terminate jobs/child_3 | finish | resume jobs`)
	p.wantOutcome(sup.CodeConflict)
	p.run("ended jobs/child_1 error | finish | start other w&main | finish | resume jobs")
	p.wantOutcome(sup.CodeNameTaken)
	p.run("unname main | most 1 | resume jobs | reboot | carryon | finish")
	p.wantOutcome("")
	p.run("spawn jobs 4 | finish")
	p.wantChildren("jobs", "[child_1[1]:running[main] child_2[2]:stopped[] child_4[4]:running[]]")
	p.wantCheckpoints("jobs/child_1=one")

	p.run("ended jobs/child_1 error | finish | " + start + " | spawn jobs 5 | finish")
	p.wantCheckpoints("") // the new child_1 is another job
}

func TestHistoryKeepsSuccessfulManifests(t *testing.T) {
	p := newPlayer(t, 2)
	p.run("nodes n1 | start app a#1 | finish | upgrade 3 | apply app a#2 | finish | apply app a#2")
	p.run("apply app a#2 typo | leader | initfailed app/typo no | finish")
	p.want("revisions", p.revisions("app"), "[1 2]")
	for i := 3; i <= MaxRevisions; i++ {
		p.run(fmt.Sprintf("apply app a#%d | finish", i))
	}
	for _, code := range []sup.Code{"", sup.CodeNotRetained} {
		p.ask(Command{Rollback: &Rollback{Name: "app", Revision: 1}})
		p.run("finish")
		p.wantOutcome(code)
	}
	p.want("args", string(p.s.Child(key("app", "a")).Spec.Args[0]), "1")
	p.want("revisions", p.revisions("app"), "[2 3 4 5 6 7 8 9 10 11]")
}

func TestConditionalApply(t *testing.T) {
	const manifest = "app a sub{;x} strategy=rest_for_one"
	for edit, want := range map[string]sup.Code{
		"ended app/a error | keep app/a 1 by=hand":          "",
		"apply " + manifest:                                 "",
		"add app/sub y":                                     sup.CodeETagMismatch,
		"terminate app/a":                                   sup.CodeETagMismatch,
		"name app/a main":                                   sup.CodeETagMismatch,
		"stop app | finish":                                 sup.CodeETagMismatch,
		"ended app/a error | add app queued":                sup.CodeETagMismatch,
		"stop app | finish | purge app | start " + manifest: sup.CodeETagMismatch,
	} {
		t.Run(edit, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | start " + manifest + " | finish")
			c := p.command(strings.Fields("apply " + manifest + " b"))
			c.ApplyManifest.IfMatch = p.s.ETag("app")
			p.run(edit)
			p.ask(c)
			p.run("finish")
			p.wantOutcome(want)
		})
	}
}

func TestEvictionOrder(t *testing.T) {
	p := newPlayer(t, beforeLastingState)
	p.run("nodes n1")
	for _, n := range []string{"crashed1", "crashed2", "stopped"} {
		p.run(fmt.Sprintf("start %s a max=0/5s | finish | keep %[1]s/a 1", n))
	}
	p.run(`ended crashed1/a error | ended crashed2/a error |
		start live a b strategy=one_for_all | finish | apply live a b#2 strategy=one_for_all | finish |
		keep live/a 1 | keep live/b 1 | apply live a typo strategy=one_for_all | ended live/b shutdown | leader |
		initfailed live/typo no | stop stopped | finish`)
	for _, want := range []string{
		"crashed1/a=1 crashed2/a=1 live/a=1 live/b=1 stopped/a=1",
		"crashed1/a=1 crashed2/a=1 live/a=1 live/b=1",
		"crashed1/a=1 crashed2/a=1 live/a=1",
		"crashed2/a=1 live/a=1",
		"crashed2/a=1 live/a=1",
	} {
		p.ask(Command{Set: &Set{RetainedBytes: p.s.RetainedBytes() - 1}})
		p.wantCheckpoints(want)
		p.want("revisions", p.revisions("live"), "[2]")
	}
	events, _, _ := p.s.Events(0, 1000)
	events = slices.DeleteFunc(events, func(e sup.Event) bool { return e.Type != sup.EventCheckpointsEvicted })
	p.want("eviction events", len(events), "3")
	p.run("resume stopped")
	p.wantOutcome(sup.CodeNotRetained)
}

func TestShortJobsDoNotDisplaceACrashedSupervisor(t *testing.T) {
	p := newPlayer(t, beforeLastingState)
	p.run("nodes n1 | start app a max=0/5s | finish | keep app/a 1 | ended app/a error")
	var jobs []Command
	for i := range MaxStopped {
		n := sup.Name(fmt.Sprint("job", i))
		jobs = append(jobs, Command{StartSupervisor: &StartSupervisor{Spec: spec(n)}}, Command{StopSupervisor: &StopSupervisor{Name: n}})
	}
	p.apply(jobs...)
	p.wantCheckpoints("app/a=1")
	p.want("the oldest job", p.s.Supervisor("job0"), "<nil>")
}

func TestDryRunWarnsAboutDiscardedCheckpoints(t *testing.T) {
	for script, want := range map[string]string{
		"finish":            "",
		"stop app":          "deletes 1 of its checkpoints",
		"ended app/a error": "deletes 1 of its checkpoints", // the new manifest omits b
	} {
		p := newPlayer(t, beforeLastingState)
		p.run("nodes n1 | start app a b max=0/5s | finish | keep app/a 1 | keep app/b 2 | " + script + " | finish")
		got := strings.Join(p.s.CheckpointWarnings(&sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "a"}}}), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("after %s: got the warnings %q, want %q", script, got, want)
		}
	}
}

func TestStoppedSubtreeNamesAWorkingRemedy(t *testing.T) {
	for script, want := range map[string]string{
		"halt app/sub/in": `restart child "in" of supervisor "app/sub"`,
		"halt app/sub":    `restart child "sub" of supervisor "app"`,
		"stop app/sub/in": `add child "in" to supervisor "app/sub" again, or apply a manifest that declares it`,
		"stop app/sub":    `add child "sub" to supervisor "app" again, or apply a manifest that declares it`,
		"stop app":        `resume or start supervisor "app" again`,
	} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start app sub{;in{;x}} | finish | " + script + " | finish")
		if got := p.s.NoChild(key("app/sub/in", "x")).Detail; !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want the remedy %q", script, got, want)
		}
	}
}

func TestFailedSubtreeChangeNamesWhatWasReverted(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app sub{;x} | finish | apply app sub{one_for_all;z} | ended app/sub/x shutdown | leader | initfailed app/sub/z no | finish")
	if o, _, _ := p.s.Outcome("k2"); !strings.Contains(o.Problem.Detail, `sub-supervisor "app/sub" was reverted`) {
		t.Errorf(`the failed apply reports %q, want it to say that the sub-supervisor "app/sub" was reverted`,
			o.Problem.Detail)
	}
}
