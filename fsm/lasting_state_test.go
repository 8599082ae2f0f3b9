package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// beforeLastingState is the last version that deletes state without a request.
const beforeLastingState = 11

// wantUnclaimed checks the paths of the retained checkpoints of the app.
func (p *player) wantUnclaimed(want string) {
	p.t.Helper()
	var paths []string
	info, _ := p.s.Info("app")
	for _, r := range info.RetainedCheckpoints {
		for _, id := range r.Children {
			paths = append(paths, string(r.Supervisor.Sub(id)))
		}
	}
	p.want("retained checkpoints", strings.Join(paths, " "), want)
}

func TestStateBelongsToItsPath(t *testing.T) {
	const (
		manifest = "app a b sub{;x} max=0/5s"
		all      = "app/a=1 app/sub/x=2"
		omit     = "apply app b sub{;x} | finish | reboot | "
		stop     = "stop app | finish | "
	)
	for name, c := range map[string]struct{ script, checkpoints, unclaimed string }{
		"apply omits":                {omit + "finish", all, "app/a"},
		"the child returns":          {omit + "apply " + manifest, all, ""},
		"it is added":                {omit + "add app a", all, ""},
		"another behavior":           {omit + "add app a!go | finish | keep app/a 5 | apply app b sub{;x} | finish | apply " + manifest, all, "app/a"},
		"its first start fails":      {omit + "add app a | initfailed app/a no", all, "app/a"},
		"...in an apply":             {omit + "apply " + manifest + " | leader | initfailed app/a no", all, "app/a"},
		"...in a new supervisor":     {"apply app b | finish | " + stop + "start app a b | keep app/b 9 | initfailed app/a no", all, "app/sub/x app/a"},
		"a new child fails":          {"add app d | keep app/d 3 | initfailed app/d no", all, ""},
		"...after an operator's put": {"add app d | keep app/d 3 by=hand | initfailed app/d no", "app/a=1 app/d=3 app/sub/x=2", "app/d"},
		"a new subtree fails":        {"add app d{;y,z} | running app/d/y | keep app/d/y 3 | initfailed app/d/z no", all, ""},
		"an apply's new child fails": {"apply " + manifest + " d | leader | keep app/d 3 | initfailed app/d no", all, ""},
		"stop of a subtree":          {"stop app/sub", all, "app/sub/x"},
		"...that was added":          {"add app d{;y} | finish | keep app/d/y 3 | stop app/d | finish | add app d{;y}", "app/a=1 app/d/y=3 app/sub/x=2", ""},
		"...and its termination":     {"stop app/sub | finish | terminate app/sub", "app/a=1", ""},
		"added child of a subtree":   {"add app/sub d | finish | keep app/sub/d 3 | restart app/sub", "app/a=1 app/sub/d=3 app/sub/x=2", "app/sub/d"},
		"...that is terminated":      {"add app/sub d | finish | keep app/sub/d 3 | terminate app/sub", "app/a=1", ""},
		"apply over a stopped app":   {stop + "apply app b", all, "app/sub/x app/a"},
		"termination":                {omit + "terminate app/a", "app/sub/x=2", ""},
		"deleted checkpoint":         {omit + "keep app/a by=hand", "app/sub/x=2", ""},
		"purge":                      {omit + stop + "purge app", "", ""},
		"Start keeps retained state": {"apply app b | finish | " + stop + "start app a", all, "app/sub/x"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | register n2 go | start " + manifest + " | finish | keep app/a 1 | keep app/sub/x 2 | " + c.script + " | finish")
			p.ask(Command{Set: &Set{RetainedBytes: 1}})
			p.run("reboot")
			p.wantCheckpoints(c.checkpoints)
			p.wantUnclaimed(c.unclaimed)
		})
	}
}

func TestStartIsRefusedIfItWouldDeleteState(t *testing.T) {
	const keys = "app strategy=simple_one_for_one template=:permanent"
	for _, c := range []struct {
		manifest, script string
		want             sup.Code
	}{
		{"app a", "stop app", ""},
		{"app a", "keep app/a 1 | stop app", sup.CodeConflict},
		{"app a", "keep app/a 1 | stop app | finish | purge app", ""},
		{"app a max=0/5s", "keep app/a 1 | ended app/a error", ""}, // it inherits the checkpoint
		{keys, "stop app", ""},
		{keys, "keep app/k 1 | stop app", sup.CodeConflict},
	} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start " + c.manifest + " | finish")
		p.getOrStart(key("app", "k"))
		p.run("finish | " + c.script + " | finish")
		start := p.command(strings.Fields("start " + c.manifest))
		_, dryRun := p.s.WithReturningChildren(&start, &start.StartSupervisor.Spec)
		p.want("the dry run is refused after "+c.script, dryRun != nil, fmt.Sprint(c.want != ""))
		p.ask(start)
		p.run("finish")
		p.wantOutcome(c.want)
	}
}

func TestUpgradeProtectsOrphansAndStoppedTrees(t *testing.T) {
	p := newPlayer(t, beforeLastingState)
	p.run(`nodes n1 | start old a | start app a sub{;x} | finish | keep old/a 1 | keep app/sub/x 2 | stop old | stop app/sub keep_data=1 |
		finish | apply app a typo | leader | initfailed app/typo no | finish | upgrade 12`)
	p.ask(Command{Set: &Set{RetainedBytes: 1}})
	p.run("apply app a | finish | apply app a sub{;x} | finish")
	p.wantCheckpoints("app/sub/x=2 old/a=1")
	p.wantUnclaimed("")
}

// getOrStart asks for a key with arguments.
func (p *player) getOrStart(k sup.Key, values ...string) {
	activate := &Activate{Key: k, Create: true}
	for _, v := range values {
		activate.Args = append(activate.Args, []byte(v))
	}
	p.ask(Command{Activate: activate})
}

func TestArgumentOfKeyIsState(t *testing.T) {
	const manifest = "app a keys{template;} strategy=rest_for_one"
	for script, want := range map[string]string{
		"ended app/a error": "[pump[7]:running[]]",
		"apply app a strategy=rest_for_one | finish | apply %": "[pump[7]:running[]]",
		"stop app | finish | start % | apply %":                "[pump[7]:running[]]",
		"terminate app/keys/pump | ended app/a error":          "[]",
	} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start " + manifest + " | finish")
		p.getOrStart(key("app/keys", "pump"), "7")
		p.getOrStart(key("app/keys", "bare"))
		p.run("finish | " + strings.ReplaceAll(script, "%", manifest) + " | finish | reboot")
		p.wantChildren("app/keys", want)
	}
}

func TestFinishedKeyRetainsOnlyItsCheckpoint(t *testing.T) {
	p, alice := newPlayer(t, format.Version), key("app", "alice")
	p.run("nodes n1 | start app strategy=simple_one_for_one template=:transient max_children=1 | finish")
	p.getOrStart(alice, "7")
	p.run("finish | keep app/alice 100 | ended app/alice normal | spawn app | finish")
	p.wantOutcome("")
	p.run("keep app/child_2 1 | ended app/child_2 normal | stop app | finish | reboot | resume app | finish")
	p.wantChildren("app", "[]")
	p.wantUnclaimed("app/alice")
	p.getOrStart(alice)
	p.run("finish")
	p.wantChildren("app", "[alice[]:running[]]")
	p.wantCheckpoints("app/alice=100")
	p.wantUnclaimed("")
}

func TestKeyWithoutArgumentsTakesTheFirstThatWork(t *testing.T) {
	p, alice := newAccounts(t, format.Version, "template=:permanent!job"), key("app", "alice")
	p.run("keep app/alice 100")
	p.getOrStart(alice, "1")
	p.wantOutcome("pending")
	p.run("ended app/alice shutdown | leader | initfailed app/alice no")
	p.wantOutcome(sup.CodeInitFailed)
	p.run("finish")
	p.wantChildren("app", "[alice[]:running[] bob[]:running[]]")
	for _, argument := range []string{"2", "3"} {
		p.getOrStart(alice, argument)
		p.run("finish | reboot")
		p.wantOutcome("")
		p.wantChildren("app", "[alice[2]:running[] bob[]:running[]]")
	}
	p.wantCheckpoints("app/alice=100")
}

func TestKeyThatWasRunningIsRetriedUntilItRuns(t *testing.T) {
	p, alice := newAccounts(t, format.Version, "template=:permanent!job"), key("app", "alice")
	p.run("ended app/alice error")
	var delays []time.Duration
	for attempt := 1; attempt <= 11; attempt++ {
		p.elapse(5 * time.Minute)
		p.run("leader | initfailed app/alice no")
		if attempt >= restAfter {
			delays = append(delays, time.Duration(p.s.Child(alice).NotBefore-p.s.clock).Round(time.Second))
		}
	}
	p.want("delays", delays, "[4s 8s 16s 32s 1m4s 2m8s 4m16s 5m0s 5m0s]")
	now := time.Unix(0, p.s.wall)
	p.want("problems", len(p.s.Shortfalls(now, SomeReady))+len(p.s.CrashLoops(now)), "1")
	p.getOrStart(alice)
	p.elapse(time.Second)
	p.run("leader | finish")
	p.wantOutcome("")
}

func TestPutCheckpointFencesAndRestartsAnActor(t *testing.T) {
	for script, want := range map[string]string{"keep app/a 5 by=hand": "app/a=5 app/cmd=2", "keep app/a by=hand": "app/cmd=2"} {
		p := newPlayer(t, format.Version)
		p.run("register n1 exec go | start app a!go cmd max=0/5s | finish | keep app/a 1 | keep app/cmd 2 by=hand | " + script)
		p.wantChildren("app", "[a[]:stopping[] cmd[]:running[]]")
		p.run("reboot | keep app/a 9 seq=99 | finish")
		p.wantCheckpoints(want)
		p.wantChildren("app", "[a[]:running[] cmd[]:running[]]")
		p.run("keep app/a 6")
		p.wantCheckpoints("app/a=6 app/cmd=2")
	}
}

func TestOnlyTheRefusalOfALaterNodeIsAnUnreadableRelease(t *testing.T) {
	for _, c := range []struct{ join, want string }{
		{"register n2 go", "[{n2 app/a}]"},
		{"register n2 go | register n1 go", "[]"}, // n1 has the new program
	} {
		p, a := newPlayer(t, format.Version), key("app", "a")
		p.run("register n1 go | " + c.join + " | start app a!go | finish | keep app/a 1")
		p.run("drain n1 | restart app/a | ended app/a shutdown | leader | undrain n1")
		p.want("the node of the next start", p.s.Child(a).Node, "n2")
		p.apply(Command{Report: &Report{Key: a, Inc: p.s.Child(a).Inc, Kind: ReportInitFailed, Unfit: true, Unreadable: true}})
		p.run("finish | reboot")
		p.want("unreadable releases after "+c.join, p.s.UnreadableReleases(), c.want)
		p.run("register n2 go | finish")
		p.want("those after the node's restart", p.s.UnreadableReleases(), "[]")
	}
}

func TestWaitingMessageIsStateOfItsTree(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.register("n1", "exec", "job")
	p.run("start app a!job b!job | finish")
	if p.s.HasStateAt("app") {
		t.Fatal("HasStateAt(app) = true before the message is sent, want false")
	}
	k := sendsTo("b", "m")
	k.OnlyAlarms = true
	p.write("a", k)
	if !p.s.HasStateAt("app") {
		t.Error("HasStateAt(app) = false, want true, because a purge would delete the message")
	}
}
