package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// A story is a script with the manifests that it applies, each of which lists its children in JSON with ' for ".
type story struct {
	manifests []string
	script    string
}

// playStories starts the first manifest of each story on three nodes. To the commands of TestRules, a script adds
// "deploy N" and "force N" for the manifest with that index, "scale SET COUNT", "roll", "cancel [ROLLOUT]" and
// "until PATH", and the assertions "= WORKERS", "rollout STATUS", "says TEXT", "failed BOOL", "undo REVISION",
// "attempts COUNT" and "refused-scale SET COUNT".
func playStories(t *testing.T, stories map[string]story) {
	for name, s := range stories {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			for order := range strings.SplitSeq("nodes n1 n2 n3 | deploy 0 | finish | advance 1m | "+s.script, " | ") {
				p.doInStory(t, s, order)
				p.reboot()
			}
		})
	}
}

func (p *player) doInStory(t *testing.T, s story, order string) {
	verb, rest, _ := strings.Cut(order, " ")
	n, _ := strconv.Atoi(rest[strings.LastIndex(rest, " ")+1:])
	info, _ := p.s.Info(appName)
	switch verb {
	case "deploy", "force":
		text := `{'name': 'app', 'selector': 'least_loaded', 'children': [` + s.manifests[n] + `]}`
		spec, invalid := parseJSON[sup.Spec](t, strings.ReplaceAll(text, "'", `"`)).Prepared()
		if invalid != nil {
			t.Fatalf("manifest %d is invalid: %v", n, invalid)
		}
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec, Force: verb == "force"}})
	case "scale", "refused-scale":
		set, _, _ := strings.Cut(rest, " ")
		apply, refusal := resolveScale(p.s, &Scale{Set: key(appName, sup.ChildID(set)), Count: n})
		if (refusal != nil) != (verb == "refused-scale") {
			t.Fatalf("%s: the refusal is %v", order, refusal)
		} else if refusal == nil {
			p.ask(Command{ApplyManifest: apply})
		}
	case "roll":
		p.ask(Command{RollingRestart: &RollingRestart{Supervisor: appName}})
	case "cancel":
		id := map[string]uint64{"current": info.Rollout.ID, "earlier": info.Rollout.ID - 1}[rest]
		p.ask(Command{CancelRollout: &CancelRollout{Supervisor: appName, Rollout: id}})
	case "until":
		k, _ := appName.Sub(sup.ChildID(rest)).Parent()
		p.workUntilStarting(k)
	case "=":
		p.want("workers after "+order, strings.Join(slices.Sorted(slices.Values(p.workers(appName))), " "), rest)
	case "rollout":
		p.want("rollout", info.Rollout.Status, rest)
	case "says":
		o, _, _ := p.s.Outcome(fmt.Sprint("k", p.keys))
		if o == nil || o.Problem == nil || !strings.Contains(o.Problem.Detail, rest) {
			t.Fatalf("the last request ended with %+v, want a problem that says %q", o, rest)
		}
	case "failed":
		p.want("apply_failed", info.ApplyFailed, rest)
	case "undo":
		p.want("rollback_revision", info.RollbackRevision, rest)
	case "attempts":
		p.want("attempts", len(p.s.Attempts(appName)), rest)
	default:
		p.run(order)
	}
}

// workers lists the workers below n as PATH=PROGRAM, followed by their status unless they are running.
func (p *player) workers(n sup.Name) (list []string) {
	for c := range p.s.supervisors.Get(n).children.All() {
		switch {
		case !c.IsSupervisor():
			command, _ := sup.ParseExecArgs(c.Spec.Args)
			worker := fmt.Sprintf("%s=%s:%s", strings.TrimPrefix(c.Key.String(), "app/"), command.Command[1:], p.s.info(c).Status)
			list = append(list, strings.TrimSuffix(worker, ":running"))
		case c.Phase != Unplaced:
			list = append(list, p.workers(n.Sub(c.Key.Child))...)
		}
	}
	return list
}

// plain returns a child that runs /PROGRAM, with further JSON fields.
func plain(id, program string, fields ...string) string {
	return fmt.Sprintf("{%s}", strings.Join(append([]string{fmt.Sprintf("'id': '%s', 'command': '/%s'", id, program)}, fields...), ", "))
}

// site is like plain for a child with the route shop.test.
func site(id, program string, fields ...string) string {
	return plain(id, program, append(fields, "'route': 'shop.test'")...)
}

func inSub(children ...string) string {
	return "{'id': 'sub', 'supervisor': {'children': [" + strings.Join(children, ", ") + "]}}"
}

const (
	twice   = "'count': 2"
	settles = "finish | advance 10s | finish | advance 10s | finish | advance 10s | finish | "
)

func TestLastProvenCopyKeepsServing(t *testing.T) {
	playStories(t, map[string]story{
		"a new version is on trial first": {[]string{site("web", "a", twice), site("web", "b", twice)},
			"deploy 1 | finish | advance 9s | = web.1=b web.2=a | advance 1s | = web.1=b web.2=a:stopping"},
		"a published port counts as a route": {[]string{plain("web", "a", twice, "'publish': 80"), plain("web", "b", twice, "'publish': 80")},
			"deploy 1 | finish | advance 9s | = web.1=b web.2=a | ended app/web.1 error | finish | = web.1=a web.2=a | rollout failed"},
		"a bad release is repeated": {[]string{site("web", "a", twice), site("web", "b", twice)},
			"deploy 1 | finish | ended app/web.1 error | finish | deploy 1 | finish | ended app/web.1 error | finish | = web.1=a web.2=a"},
		"a set grows": {[]string{site("web", "a", "'count': 1"), site("web", "b", "'count': 3")},
			"deploy 1 | finish | = web.1=a web.2=b web.3=b | " + settles + "= web.1=b web.2=b web.3=b | rollout succeeded"},
		"a set grows with a bad release": {[]string{site("web", "a", "'count': 1"), site("web", "b", twice)},
			"deploy 1 | until web.2 | initfailed app/web.2 no | finish | = web.1=a | rollout failed"},
		"a child becomes a set": {[]string{site("web", "a"), site("www", "b", twice)},
			"deploy 1 | finish | = web=a www.2=b | " + settles + "= www.1=b www.2=b"},
		"a set becomes per_node": {[]string{site("web", "a", twice), site("web", "b", "'per_node': true")},
			"deploy 1 | finish | = web.1=a:stopped web.2=a web@n1=b web@n2=b web@n3=b | " + settles + "= web@n1=b web@n2=b web@n3=b"},
		"a crashing per_node release goes again": {[]string{site("web", "a", twice), site("web", "b", "'per_node': true")},
			"deploy 1 | finish | ended app/web@n1 error | finish | advance 1m | finish | = web.1=a web.2=a | rollout failed"},
		"a set becomes per_node on one node": {
			[]string{site("web", "a", twice), site("web", "b", "'per_node': true")},
			"down n2 | down n3 | finish | advance 1m | finish | advance 1m | forget n2 | forget n3 | " +
				"deploy 1 | finish | = web.1=a:stopped web.2=a web@n1=b | " + settles + "= web@n1=b"},
		"a site becomes a scheduled set": {[]string{site("web", "a"), plain("web", "b", twice, "'schedule': {'cron': '@yearly'}")},
			"deploy 1 | finish | = web.1=b:idle web.2=b:idle | rollout succeeded"},
		"a site's supervisor becomes a template": {[]string{inSub(site("web", "a", twice)),
			"{'id': 'sub', 'supervisor': {'strategy': 'simple_one_for_one', 'child_template': {'command': '/b'}}}"},
			"deploy 1 | finish | rollout succeeded"},
		"a set moves into a supervisor": {[]string{site("web", "a", twice), inSub(site("web", "b", twice))},
			"deploy 1 | finish | = sub/web.1=b sub/web.2=b web.2=a | " + settles + "= sub/web.1=b sub/web.2=b | rollout succeeded"},
		"a set leaves its supervisor": {[]string{inSub(site("web", "a", twice)), site("web", "b", twice)},
			"deploy 1 | until web.2 | = sub/web.1=a sub/web.2=a web.2=b:starting | " + settles + "= web.1=b web.2=b"},
		"fixed ports cannot move without an outage": {
			[]string{site("web", "a", twice, "'port': 8000"), inSub(site("web", "a", twice, "'port': 8000"))},
			"deploy 1 | " + settles + "says --force | = web.1=a web.2=a | force 1 | " + settles + "= sub/web.1=a sub/web.2=a"},
		"a running set takes over the route": {
			[]string{plain("web", "a", twice, "'publish': 8000") + "," + site("notice", "n"), site("web", "a", twice)},
			"deploy 1 | finish | = web.1=a web.2=a | rollout succeeded"},
		"a stopped sibling cannot stand in": {[]string{site("web", "a", twice), site("web", "b", twice)},
			"halt app/web.2 | finish | deploy 1 | finish | = web.1=a web.2=b:stopped | rollout failed | says --force"},
		"a restart spares the last replica that runs": {[]string{site("web", "a", twice)},
			"halt app/web.1 | finish | roll | finish | = web.1=a:stopped web.2=a | rollout failed"},
		"a scale keeps the replica that is proven": {[]string{site("web", "a", twice), site("web", "b", twice)},
			"deploy 1 | finish | advance 10s | cancel | finish | ended app/web.1 error | advance 2s | finish | scale web 1 | finish | " +
				"= web.1=b web.2=a | advance 10s | finish | = web.1=b"},
		"a scale replaces the replicas that a failed rename has left": {
			[]string{site("web", "a", "'count': 4", "'update': {'max_parallel': 3}"),
				site("www", "b", "'count': 4", "'update': {'max_parallel': 3}")},
			"deploy 1 | finish | ended app/www.3 error | finish | ended app/www.1 error | ended app/www.2 error | scale web 2 | " +
				settles + "rollout succeeded"},
		"a queued bad release meets a reverted copy": {[]string{site("web", "a"), site("web", "b"), site("web", "b", twice)},
			"deploy 1 | until web | deploy 2 | initfailed app/web no | until web.1 | initfailed app/web.1 no | finish | = web=a"},
		"a restart waits for a sibling": {[]string{site("web", "a", twice, "'update': {'max_parallel': 2}")},
			"roll | = web.1=a:stopping web.2=a | " + settles + "rollout succeeded"},
		"the manifest accepts a gap": {[]string{site("web", "a", twice), site("web", "b", twice, "'update': {'max_parallel': 2}")},
			"deploy 1 | = web.1=a:stopping web.2=a:stopping"},
		"an only copy is replaced": {[]string{site("web", "a"), site("web", "b")}, "deploy 1 | = web=a:stopping"},
		"the last copy keeps its trial when another child fails": {
			[]string{site("web", "a") + "," + plain("job", "a"), site("web", "b") + "," + plain("job", "b")},
			"deploy 1 | until job | initfailed app/job no | finish | ended app/web error | finish | = job=a web=a | rollout failed"},
	})
}

func TestRevertedSupervisorForgetsTheChildThatHasLeft(t *testing.T) {
	for count, want := range map[int][]sup.ChildID{1: nil, 2: {"db"}} {
		spec, _ := sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "sub", Supervisor: &sup.Spec{Children: []sup.ChildSpec{
			{ID: "db", Behavior: "go", Count: &count}, {ID: "api", Behavior: "go", After: []sup.ChildID{"db"}},
		}}}}}.Prepared()
		children := withoutDescendant(spec.Children[0], "db.1").Supervisor.Children
		if got := children[len(children)-1].After; len(children) != count || !slices.Equal(got, want) {
			t.Errorf("without one of %d replicas, %d children remain, and api is after %v, want %v", count, len(children), got, want)
		}
	}
}

func TestEmptySetOfAnAppThatIsGoneStopsNothing(t *testing.T) {
	spec, _ := sup.Spec{Name: "app", Children: []sup.ChildSpec{{ID: "w", Behavior: "go", PerNode: true}}}.Prepared()
	if _, stopped := New().EmptiedSet(&spec); stopped != nil {
		t.Errorf("it would stop %s", stopped.Key)
	}
}

func TestMovedChildNeverRunsTwice(t *testing.T) {
	db, other := plain("db", "a"), plain("other", "o")
	const actor = "{'id': 'w', 'behavior': 'go', 'args': [{'command': '/a'}], 'count': 1}"
	const addActor = "servers n4 | deploy 1 | finish | advance 1m | "
	playStories(t, map[string]story{
		"the only replica of an actor enters a supervisor": {[]string{inSub(other), inSub(other) + "," + actor, inSub(other, actor)},
			addActor + "deploy 2 | leader | = sub/other=o w.1=a:stopping | finish | = sub/other=o sub/w.1=a"},
		"the only replica of an actor leaves a supervisor": {[]string{inSub(other), inSub(other, actor), actor + "," + inSub(other)},
			addActor + "deploy 2 | leader | = sub/other=o sub/w.1=a:stopping | finish | = sub/other=o w.1=a"},
		"into an existing supervisor": {[]string{inSub(other) + "," + db, inSub(other, db)},
			"deploy 1 | leader | = db=a:stopping sub/other=o | finish | = sub/db=a sub/other=o"},
		"out of a supervisor": {[]string{inSub(other, db), db + "," + inSub(other)},
			"deploy 1 | leader | = sub/db=a:stopping sub/other=o | finish | = db=a sub/other=o"},
		"it stays if a newer apply takes over": {
			[]string{inSub(db), plain("cache", "c", "'volumes': ['data'], 'selector': {'node': 'n3'}") + "," + db},
			"deploy 1 | until db | running app/db | down n3 | deploy 1 | leader | = cache=c:disconnected db=a"},
		"an unrelated child of the same program is no move": {
			[]string{inSub(other, plain("cleanup", "a")),
				plain("cache", "a") + ", {'id': 'sub', 'after': ['cache'], 'supervisor': {'children': [" + other + "]}}"},
			"deploy 1 | finish | = cache=a sub/other=o | rollout succeeded"},
		"a scheduled child takes over its program": {
			[]string{inSub(other, db), plain("job", "a", "'schedule': {'cron': '@yearly'}") + "," + inSub(other)},
			"deploy 1 | finish | = job=a:idle sub/other=o | rollout succeeded"},
		"a set returns too": {[]string{inSub(other, plain("w", "a", twice)), plain("w", "b", twice) + "," + inSub(other)},
			"deploy 1 | until w.1 | initfailed app/w.1 no | initfailed app/w.2 no | finish | = sub/other=o sub/w.1=a sub/w.2=a"},
		"it returns if its successor fails": {[]string{inSub(other, db), db + "," + inSub(other)},
			"deploy 1 | until db | initfailed app/db no | finish | = sub/db=a sub/other=o | rollout failed"},
	})
}

func TestFailedApplyStaysVisible(t *testing.T) {
	manifests := []string{plain("web", "a", twice), plain("web", "b", twice), plain("web", "c", twice)}
	const fails = "deploy 1 | finish | undo 1 | deploy 2 | until web.1 | initfailed app/web.1 no | finish | "
	playStories(t, map[string]story{
		"a scale hides nothing":   {manifests, fails + "scale web 3 | finish | rollout succeeded | failed true | undo 2 | attempts 1"},
		"a restart hides nothing": {manifests, fails + "roll | finish | rollout succeeded | failed true | undo 2"},
		"a rollback ends it":      {manifests, fails + "deploy 1 | finish | failed false | undo 1 | attempts 2"},
		"a scale to one cannot leave two": {
			[]string{site("web", "a", twice) + "," + plain("z", "a"), site("web", "a") + "," + plain("z", "b")},
			"deploy 1 | until z | initfailed app/z no | finish | advance 1m | = web.2=a web=a z=a | refused-scale web 1 | scale web 3"},
		"ten failures are kept": {manifests, strings.Repeat("deploy 2 | until web.1 | initfailed app/web.1 no | finish | ", 12) +
			"attempts 10"},
		"a cancellation names its rollout": {manifests,
			"deploy 1 | cancel earlier | rollout running | cancel current | finish | rollout cancelled | failed true"},
	})
}

func TestLoopingGroupHoldsUpNothing(t *testing.T) {
	group := func(program string) string {
		return "{'id': 'sub', 'supervisor': {'strategy': 'rest_for_one', 'children': [" +
			plain("db", program) + "," + plain("web", program) + "]}}"
	}
	loops := strings.Repeat("until sub/web | ended app/sub/db error | ended app/sub/web shutdown | advance 1m | ", maxGroupRestarts)
	playStories(t, map[string]story{
		"its apply fails, and the next takes over": {[]string{group("a"), group("b"), group("c")},
			"deploy 1 | " + loops + "says restarted together | failed true | deploy 2 | finish | = sub/db=c sub/web=c | failed false"},
		"its first start fails": {[]string{plain("other", "o"), plain("other", "o") + "," + group("b")},
			"deploy 1 | " + strings.TrimSuffix(loops, "advance 1m | ") + "finish | says restarted together | = other=o"},
		"its restart fails": {[]string{group("a")}, "roll | " + loops + "says restarted together"},
		"a request behind it fails": {[]string{group("a")},
			"ended app/sub/db error | ended app/sub/web shutdown | advance 1m | restart app/sub/web | " + loops + "says apply a correction"},
	})
}

func TestScriptsBehindAShellAreDifferentPrograms(t *testing.T) {
	stores := func(version string, idsAndScripts ...string) string {
		var children []string
		for pair := range slices.Chunk(idsAndScripts, 2) {
			id, script := pair[0], pair[1]
			fields := fmt.Sprintf("'args': ['-euo', 'pipefail', '-c', '%s', '%s'], 'volumes': ['%s']", script, version, id)
			children = append(children, plain(id, "sh", fields))
		}
		return strings.Join(children, ",")
	}
	update := func(script string, idsAndScripts ...string) story {
		return story{[]string{stores("1", idsAndScripts...), stores("2", idsAndScripts...)},
			"halt app/" + idsAndScripts[0] + " | finish | deploy 1 | finish | " + script}
	}
	playStories(t, map[string]story{
		"unrelated children":  update("rollout succeeded", "db", "pg", "cache", "redis", "queue", "mq"),
		"one script":          update("rollout running", "a", "etcd", "b", "etcd", "c", "etcd"),
		"numbered IDs differ": update("rollout running", "etcd1", "one", "etcd2", "two", "etcd3", "three"),
	})
}

func TestChildThatIsTerminatedDuringAnApplyStaysGone(t *testing.T) {
	renamed := []string{plain("web", "a", twice), plain("www", "a", twice, "'update': {'min_healthy_time': '10s'}")}
	playStories(t, map[string]story{
		"while its heir starts": {renamed,
			"deploy 1 | until www.1 | terminate app/web.1 | initfailed app/www.1 no | finish | = web.2=a | rollout failed"},
		"while its heir is on trial": {renamed,
			"deploy 1 | finish | terminate app/web.1 | ended app/www.1 error | advance 1m | finish | = web.2=a www.1=a | rollout failed"},
		"its set shrinks to a later replica": {[]string{plain("web", "a", "'count': 3"), plain("web", "b", twice)},
			"deploy 1 | terminate app/web.1 | finish | = web.2=b | rollout succeeded"},
	})
}
