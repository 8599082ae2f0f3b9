package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	withKeys   = "app a keys{template;}"
	removeKeys = "apply app a | finish | reboot | "
	keyIDs     = "saved alarm mail" // those of fill that have state
)

// playerWithKeys starts a manifest and fills its supervisor n.
func playerWithKeys(t *testing.T, version int, manifest string, n sup.Name) *player {
	p := newPlayer(t, version)
	p.run("nodes n1 | register n2 go | start " + manifest + " | finish")
	p.fill(n)
	return p
}

// wantRetained checks the path, behavior and number of the retained keys of the app.
func (p *player) wantRetained(want string) {
	p.t.Helper()
	var got []string
	for _, r := range p.s.RetainedKeys("app") {
		got = append(got, fmt.Sprintf("%s:%s:%d", r.Supervisor, r.Behavior, r.Keys))
	}
	p.want("retained keys", strings.Join(got, " "), want)
}

func TestWhatBecomesOfRemovedKeys(t *testing.T) {
	const stop = "stop app | finish | "
	for _, c := range []struct{ script, children, retained string }{
		{removeKeys + "apply %", keyIDs, ""},
		{removeKeys + "add app keys{template;}", keyIDs, ""},
		{removeKeys + "apply app a b", "", "app/keys:exec:3"},
		{removeKeys + "apply app a keys", "", "app/keys:exec:3"},
		{removeKeys + "apply app a keys{;saved} | finish | keep app/keys/saved 9 | apply app a | finish | apply %", keyIDs, ""},
		{removeKeys + stop + "resume app", "", "app/keys:exec:3"},
		{removeKeys + stop + "start % keep_data=1", keyIDs, ""},
		{removeKeys + stop + "start %", keyIDs, ""},
		{removeKeys + stop + "start % | initfailed app/a no", "", "app/keys:exec:3"},
		{removeKeys + stop + "apply % | initfailed app/a no", "", "app/keys:exec:3"},
		{removeKeys + stop + "purge app | start %", "", ""},
		{removeKeys + "terminate app/keys | apply %", "", ""},
		{removeKeys + "terminate app/keys/alarm | apply %", "saved mail", ""},
		{removeKeys + "keep app/keys/alarm by=hand | apply %", "saved mail", ""},
		{removeKeys + stop + "terminate app/keys | apply %", "", ""},
		{stop + "apply app a", "", "app/keys:exec:3"},
		{stop + "start app a keep_data=1 | finish | apply app a b", "", "app/keys:exec:3"},
		{"apply app a | " + stop + "resume app", keyIDs, ""},
		{"stop app/keys keep_data=1", "", "app/keys:exec:3"},
		{"stop app/keys keep_data=1 | reboot | finish | apply %", keyIDs, ""},
		{"stop app/keys keep_data=1 | " + stop + "apply %", keyIDs, ""},
		{"stop app/keys keep_data=1 | terminate app/keys", "", ""},
		{"terminate app/keys | stop app/keys keep_data=1", "", ""},
		{"stop app/keys", "", "app/keys:exec:3"},
		{removeKeys + "add app keys{template;} | finish | stop app/keys keep_data=1", "", "app/keys:exec:3"},
	} {
		t.Run(c.script, func(t *testing.T) {
			p := playerWithKeys(t, format.Version, withKeys, "app/keys")
			p.run(strings.ReplaceAll(c.script, "%", withKeys) + " | finish | reboot")
			p.want("children", p.ids("app/keys"), c.children)
			p.wantRetained(c.retained)
			kept, _ := p.s.Checkpoint(key("app/keys", "saved"))
			p.want("the state of a key", kept != nil && string(kept.State) == "1", fmt.Sprint(c.children+c.retained != ""))
		})
	}
}

func TestKeysOfTwoBehaviorsShareAPath(t *testing.T) {
	p := playerWithKeys(t, format.Version, withKeys, "app/keys")
	applyOther := func() {
		c := p.command(strings.Fields("apply " + withKeys))
		c.ApplyManifest.Spec.Children[1].Supervisor.ChildTemplate.Behavior = "go"
		p.ask(c)
		p.run("finish | reboot")
	}
	p.run(removeKeys + "finish")
	applyOther()
	p.ask(Command{Activate: &Activate{Key: key("app/keys", "saved"), Create: true}})
	p.wantCheckpoints("")
	p.run("finish | keep app/keys/saved 2")

	p.run("apply " + withKeys + " | finish | reboot")
	p.wantCheckpoints("app/keys/alarm= app/keys/saved=1")
	p.wantRetained("app/keys:go:1")
	applyOther()
	p.wantCheckpoints("app/keys/saved=2")
	p.wantRetained("app/keys:exec:3")
}

func TestStopOfDeclaredSubtreeRetainsAllCheckpoints(t *testing.T) {
	const manifest = "app a sub{;x,keys{template;}}"
	for script, want := range map[string]string{
		"finish":            "app/sub/keys/alarm= app/sub/keys/saved=1 app/sub/x=7",
		"terminate app/sub": "",
	} {
		p := playerWithKeys(t, format.Version, manifest, "app/sub/keys")
		p.run("keep app/sub/x 7 | stop app/sub keep_data=1 | finish | " + script)
		p.wantOutcome("")
		p.run("apply " + manifest + " | finish")
		p.wantCheckpoints(want)
	}
}

func TestFailedStartOfAddedSubtreeRetainsItsKeys(t *testing.T) {
	const holder = "holder{;w,keys{template;}}"
	p := playerWithKeys(t, format.Version, "app a "+holder, "app/holder/keys")
	p.run(removeKeys + "add app " + holder + " | initfailed app/holder/w no | finish")
	p.wantOutcome(sup.CodeInitFailed)
	p.wantRetained("app/holder/keys:exec:3")
}

func TestScaledShardsKeepTheirKeys(t *testing.T) {
	p := newPlayer(t, format.Version)
	shards := childOf("shards{template;}")
	shards.Count, shards.Supervisor.ChildTemplate.Behavior = new(2), "go"
	manifest, _ := sup.Spec{Name: "app", Children: []sup.ChildSpec{shards}}.Prepared()
	p.run("register n1 go")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: manifest}})
	p.run("finish")
	p.fill("app/shards.2")
	for count, retained := range []string{"app/shards.2:go:3", ""} {
		scale := &Scale{Set: key("app", "shards"), Count: count + 1}
		apply, _ := p.s.ScaleBase(scale)
		apply.Spec, _ = scale.Resize(apply.Spec, nil)
		p.ask(Command{ApplyManifest: apply})
		p.run("finish")
		p.wantOutcome("")
		p.wantRetained(retained)
	}
	p.want("children", p.ids("app/shards.2"), keyIDs)
}

func TestMessagesWaitForRetainedKeys(t *testing.T) {
	p := playerWithKeys(t, format.Version, withKeys, "app/keys")
	p.run("start sender a | finish")
	p.send(key("sender", "a"), key("app/keys", "saved"))
	p.run(removeKeys + "stop sender | finish | purge sender")
	p.want("messages", len(slices.Collect(p.s.Messages(""))), "2")
	p.want("alarms that can fire", len(slices.Collect(p.s.Sleeping())), "0")
}

func TestKeysAreNeverEvicted(t *testing.T) {
	const top = "app strategy=simple_one_for_one template=:permanent"
	for _, c := range []struct {
		version          int
		manifest, script string
		keys, largest    sup.Name
	}{
		{format.Version, top, "stop app", "app", "app"},
		{format.Version, withKeys, "stop app", "app/keys", "app"},
		{format.Version, withKeys, "apply app a", "app/keys", "app/keys"},
		{format.Version, withKeys, removeKeys + "stop app", "app/keys", "app/keys"},
		{7, top, "stop app | finish | upgrade 8", "app", "app"},
		{7, withKeys, "stop app | finish | start app a keep_data=1 | finish | upgrade 8", "app/keys", "app/keys"},
		{7, withKeys, "stop app | finish | apply app a | upgrade 8", "app/keys", "app/keys"},
	} {
		t.Run(c.script, func(t *testing.T) {
			p := playerWithKeys(t, c.version, c.manifest, c.keys)
			p.run(c.script + " | finish")
			p.ask(Command{Set: &Set{RetainedBytes: 1}})
			var jobs []Command
			for i := range MaxStopped + 1 {
				n := sup.Name(fmt.Sprint("job", i))
				jobs = append(jobs, Command{StartSupervisor: &StartSupervisor{Spec: spec(n)}}, Command{StopSupervisor: &StopSupervisor{Name: n}})
			}
			p.apply(jobs...)
			p.want("the oldest job that is kept", p.s.Supervisor("job0") == nil && p.s.Supervisor("job1") != nil, "true")
			_, _, largest := p.s.UnevictableUsage()
			p.want("the largest", largest, string(c.largest))

			salvaged, _, err := p.s.salvage()
			kept, _ := salvaged.Checkpoint(key(c.keys, "saved"))
			p.want("salvaged", fmt.Sprintf("%v %s", err, kept.State), "<nil> 1")
			p.run("reboot | apply " + c.manifest + " | finish")
			p.want("children", strings.TrimSuffix(p.ids(c.keys), " child_5"), keyIDs)
		})
	}
}

func TestStoppedTreesCountAsSupervisorsUntilTheirKeysAreDeleted(t *testing.T) {
	p := playerWithKeys(t, beforeLastingState, withKeys, "app/keys")
	p.run(removeKeys + "stop app | finish")
	p.ask(Command{Set: &Set{RetainedBytes: 1}})
	p.want("retained_bytes", p.s.RetainedBytes(), "0")
	p.s.running += maxSupervisors - 1
	p.want("another start", p.s.mayClaim(new(spec("other"))).Code, string(sup.CodeQuotaExceeded))
	p.want("its own start", p.s.mayClaim(new(spec("app"))), "<nil>")
	p.s.running -= maxSupervisors - 1
	p.run("terminate app/keys | resume app")
	p.wantOutcome(sup.CodeNotRetained)
}

func TestDryRunOfStoppedTreeWarnsLikeTheApply(t *testing.T) {
	p := playerWithKeys(t, format.Version, withKeys, "app/keys")
	p.run("stop app | finish")
	warnings := p.s.CheckpointWarnings(&p.command(strings.Fields("apply app a")).ApplyManifest.Spec)
	p.run(removeKeys + "finish")
	p.want("warnings", len(warnings), "1")
	p.want("warnings", p.s.RetainedKeyWarnings("app"), fmt.Sprint(warnings))
}
