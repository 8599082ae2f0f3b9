package fsm

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

var shortChild = regexp.MustCompile(`(\w+)=([\w/]+)(?:\{(.*?)\})?(?: |$)`)

// shortManifest expands children of the form ID=COMMAND{JSON FIELDS}. A ' stands for a ", and <> for inner braces.
func shortManifest(t *testing.T, children string) sup.Spec {
	var list []string
	for _, m := range shortChild.FindAllStringSubmatch(children, -1) {
		fields := strings.NewReplacer("'", `"`, "<", "{", ">", "}").Replace(m[3])
		list = append(list, strings.TrimSuffix(fmt.Sprintf(`{"id": %q, "command": "/%s",%s`, m[1], m[2], fields), ",")+"}")
	}
	return deployment(t, strings.Join(list, ","), "")
}

// playReshape starts the manifest before on three nodes. To the commands of TestRules, its script adds "deploy" and
// "force" for the manifest after, "roll [force]", "cancel", "unresponsive NODE", "until ID", which lets the nodes
// work until that child is starting, and the assertions "= CHILDREN", "empty SET", "rollout STATUS", "says TEXT" and
// "waits TEXT".
func playReshape(t *testing.T, before, after, script string) {
	p := newPlayer(t, format.Version)
	apply := func(children string, force bool) {
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, children), Force: force}})
	}
	p.run("nodes n1 n2 n3")
	apply(before, false)
	for order := range strings.SplitSeq("finish | advance 1m | "+script, " | ") {
		switch verb, rest, _ := strings.Cut(order, " "); verb {
		case "deploy", "force":
			apply(after, verb == "force")
		case "empty":
			isSet := func(e sup.EmptySet) bool { return e.Spec.ID == sup.ChildID(rest) }
			p.want("the empty set "+rest, slices.ContainsFunc(p.s.Supervisor(appName).Spec.EmptySets, isSet), "true")
		case "says":
			o, _, _ := p.s.Outcome(fmt.Sprint("k", p.keys))
			p.want(fmt.Sprintf("%q has %q", o.Problem.Detail, rest), strings.Contains(o.Problem.Detail, rest), "true")
		case "roll":
			p.ask(Command{RollingRestart: &RollingRestart{Supervisor: appName, Force: rest == "force"}})
		case "cancel":
			p.ask(Command{CancelRollout: &CancelRollout{Supervisor: appName}})
		case "unresponsive":
			p.unresponsive = &Unresponsive{Nodes: []sup.NodeName{sup.NodeName(rest)}}
			p.apply()
		case "until":
			p.workUntilStarting(key(appName, sup.ChildID(rest)))
		case "=":
			p.want("children", p.statuses(), rest)
		case "rollout":
			p.want("rollout", p.s.Supervisor(appName).Rollout.Status, rest)
		case "waits":
			info, _ := p.s.Info(appName)
			p.want(fmt.Sprintf("%q has %q", info.Rollout.Waiting, rest), strings.Contains(info.Rollout.Waiting, rest), "true")
		case "holder":
			holder, _ := p.s.NameOf("db")
			p.want("holder of the name", holder.Child, rest)
		case "draining":
			p.want("draining", p.s.Services().Routes[0].Draining, rest)
		default:
			p.run(order)
		}
		p.reboot()
	}
}

func (p *player) workUntilStarting(k sup.Key) {
	for range 50 {
		p.run("leader")
		if c := p.s.Child(k); c != nil && c.Phase == Placed {
			return
		}
		if r := p.next(); r != nil {
			p.apply(Command{Report: r})
		}
	}
	p.t.Fatalf("%s does not start; the children are %s", k, p.statuses())
}

// statuses lists the children of app in alphabetical order, as ID, or ID:STATUS unless they are running.
func (p *player) statuses() string {
	var list []string
	for c := range p.s.supervisors.Get(appName).children.All() {
		list = append(list, strings.TrimSuffix(fmt.Sprint(c.Key.Child, ":", c.Status(p.s.clock)), ":running"))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestOldChildGoesOnlyForItsSuccessor(t *testing.T) {
	const route = "'route': 'shop.test', 'update': <'monitor': '0s'>"
	fails := func(id string) string { return fmt.Sprintf("until %s | initfailed app/%[1]s no | ", id) }
	for name, c := range map[string]struct{ before, after, script string }{
		"by ID": {"web=a", "cache=a web=b{'count': 3, 'after': ['cache']}",
			"deploy | until cache | = cache:starting web | " + fails("web.1") + "finish | = cache web"},
		"by route": {"web=a{" + route + "}", "cache=a shop=b{" + route + ", 'after': ['cache']}",
			"deploy | until cache | = cache:starting web | " + fails("shop") + "finish | = cache web"},
		"by published port": {"web=a{'publish': 80}", "cache=a shop=b{'publish': 80}", "deploy | until shop | = shop:starting"},
		"by volume":         {"a=x{'volumes': ['a']} b=x{'volumes': ['b']}", "d=y{'volumes': ['b']} c=y{'volumes': ['a']}", "deploy | until c | = b c:starting"},
		"by program": {"web=a{'count': 2}", "cache=b queue=b shop=v2/a{'count': 2, 'after': ['cache', 'queue']}",
			"deploy | until shop.1 | = cache queue shop.1:starting web.2 | " + fails("shop.1") + "finish | = cache queue web.1 web.2"},
		"not by a program that two have": {"web=a", "x=a y=a", "deploy | until x | = web:stopped x:starting y:starting"},
		"not with a set that grows":      {"old=a web=a{'count': 1}", "web=a{'count': 2}", "deploy | ended app/old shutdown | = web.1 web.2:starting"},
		"a set becomes one child": {"web=a{'count': 3, 'update': <'max_parallel': 2>}", "web=b{'update': <'max_parallel': 2>}",
			"deploy | until web | = web.2 web.3 web:starting | " + fails("web") + "finish | = web.1 web.2 web.3"},
		"a surplus replica returns": {"web=a{'count': 2} db=a", "web=a{'count': 1} db=b",
			"deploy | until db | = db:restarting web.1 web.2:stopped | " + fails("db") + "finish | = db web.1 web.2"},
		"a singleton stops first": {"web=a old=b", "new=c web=a2{'after': ['new']}",
			"deploy | leader | = old:stopping web | until new | = new:starting old:stopped web | finish | = new web | rollout succeeded"},
		"a singleton returns":       {"old=a{'names': ['db']}", "new=b{'names': ['x']}", "deploy | " + fails("new") + "finish | = old | holder old"},
		"it returns after a cancel": {"old=a", "new=b", "deploy | until new | cancel | = new:stopping old:stopped | finish | = old"},
		"it returns once the new one has stopped": {"old=a", "x=b y=c",
			"deploy | until x | running app/x | " + fails("y") + "= old:stopped x:stopping | finish | = old | rollout failed"},
		"a per-node set replaces replicas at the second attempt": {"web=a{'count': 2}", "web=b{'per_node': true}",
			"deploy | " + fails("web@n2") + "finish | deploy | finish | = web@n1 web@n2 web@n3 | rollout succeeded"},
		"a per-node set does not wait for a lost node": {"old=a", "new=b{'per_node': true}",
			"deploy | until new@n3 | down n3 | finish | rollout succeeded | nodes n3 | finish | = new@n1 new@n2 new@n3"},
		"nor for one that was down before": {"old=a", "new=b{'per_node': true}",
			"down n3 | finish | deploy | finish | rollout succeeded | nodes n3 | finish | = new@n1 new@n2 new@n3"},
		"nor for one that keeps its commands": {"old=a", "new=b{'per_node': true, 'on_disconnect': 'keep'}",
			"deploy | until new@n3 | down n3 | finish | rollout succeeded"},
		"a per-node set that fails is not retried": {"old=a", "new=b{'per_node': true}",
			"deploy | " + fails("new@n1") + "finish | = old | says was not added"},
		"a set without members outlives a failed child with its ID": {"web=a{'per_node': true, 'require': <'gpu': 'x'>} old=c", "web=b",
			"deploy | " + fails("web") + "finish | = old | empty web"},
		"it waits for a new one that may run on a lost node": {"old=a", "new=b{'per_node': true, 'on_disconnect': 'keep'}",
			"deploy | until new@n3 | down n3 | initfailed app/new@n1 no | finish | = new@n3:disconnected old:stopped | " +
				"waits n3 | nodes n3 | finish | = old"},
		"a dependency in use stays": {"old=a web=b db=c", "new=d web=b2{'after': ['new']} db=c2{'after': ['web']}",
			"deploy | " + fails("db") + "finish | = db new old web"},
		"a stopped child stays listed": {"old=a web=b", "web=c", "halt app/old | finish | deploy | " + fails("web") + "finish | = old:stopped web"},
		"a child that backs off returns": {"web=a{'backoff': <>}", "web=b{'count': 2}",
			"ended app/web error | deploy | " + fails("web.1") + "finish | = web"},
		"the holder of a volume stops first": {"web=a{'volumes': ['data']}", "db=b{'volumes': ['data']} web=a{'count': 2, 'after': ['db']}",
			"deploy | leader | = web:stopping | until db | = db:starting web:stopped | finish | = db web.1 web.2"},
		"a volume that was handed over keeps it away": {"old=a{'volumes': ['data']} db=b web=c", "db=b{'volumes': ['data']} web=d",
			"deploy | " + fails("web") + "finish | = db web"},
		"a resume runs one of them": {"old=a web=b", "web=c new=d{'after': ['web']}",
			"deploy | until web | = old:stopped web:restarting | stop app | finish | resume app | finish | = old web"},
		"a resume does not run both": {"old=a", "new=b{'update': <'min_healthy_time': '1m'>}", "deploy | finish | stop app | finish | resume app | finish | = new"},

		"a stopped child stays stopped":                {"db=a", "db=b", "halt app/db | finish | deploy | finish | = db:stopped | rollout succeeded"},
		"so does one that is stopping":                 {"db=a", "db=b", "halt app/db | deploy | finish | = db:stopped | rollout succeeded"},
		"a new ID is a new child":                      {"db=a", "pg=a", "halt app/db | finish | deploy | finish | = pg | rollout succeeded"},
		"which does not start the old one if it fails": {"db=a", "pg=a", "halt app/db | deploy | " + fails("pg") + "finish | = db:stopped"},

		"requests wait for a replacement": {"web=a{" + route + "}", "web=b{" + route + "}",
			"draining false | deploy | draining true | until web | draining true | finish | draining false"},
		"and for a restart, but not after a crash": {"web=a{" + route + "}", "",
			"restart app/web | until web | draining true | finish | ended app/web error | draining false"},
	} {
		t.Run(name, func(t *testing.T) { playReshape(t, c.before, c.after, c.script) })
	}
}

// members declares the children m1 to m3 with separate volumes, and enough others for several turns at a time.
func members(program, fields string) (children string) {
	for i := 1; i <= 3; i++ {
		children += fmt.Sprintf("m%d=%s{'volumes': ['m%[1]d']%[3]s} ", i, program, fields)
	}
	return children + "z=web{'count': 9}"
}

func TestPeersKeepTheirMajority(t *testing.T) {
	const web = " z.1 z.2 z.3 z.4 z.5 z.6 z.7 z.8 z.9"
	v1, v2 := members("v1/store", ""), members("v2/store", "")
	twoChange := strings.Replace(v2, "m3=v2", "m3=v1", 1)
	for name, c := range map[string]struct{ before, after, script string }{
		"one at a time":          {v1, v2, "deploy | = m1:stopping m2 m3" + web + " | finish | rollout succeeded"},
		"also in a restart":      {v1, v2, "roll | = m1:stopping m2 m3 z.1:stopping z.2:stopping" + web[8:]},
		"max_parallel raises it": {v1, members("v2/store", ", 'update': <'max_parallel': 2>"), "deploy | = m1:stopping m2:stopping m3" + web},
		"the one that is down goes first": {v1, v2,
			"leaderless | ended app/m3 error | deploy | until m3 | = m1 m2 m3:restarting" + web + " | running app/m3 | = m1:stopping m2 m3" + web},
		"a stopped one holds the others": {v1, v2, "halt app/m3 | finish | deploy | finish | = m1 m2 m3:stopped" + web +
			" | waits m3 is stopped, and stopping m1 | restart app/m3 | finish | rollout succeeded"},
		"so does one that the apply leaves alone": {v1, twoChange, "leaderless | ended app/m3 error | deploy | until m3 | = m1 m2 m3:restarting" + web},
		"so does one on a lost host": {v1, v2, "down n3 | finish | deploy | finish | = m1 m2 m3:disconnected" + web +
			" | waits m3 is on node n3 | register n3 resumes=y | finish | rollout succeeded"},
		"one without a node does not fail the apply": {v1, v2, "drain n1 | drain n2 | down n3 | release n3 | finish | deploy | finish" +
			" | waits m3 has no eligible node | nodes n3 | finish | rollout succeeded"},
		"so does one on a silent host":    {v1, v2, "unresponsive n3 | deploy | = m1 m2 m3" + web + " | unresponsive n1 | = m1:stopping m2 m3" + web},
		"a forced apply takes over":       {v1, v2, "halt app/m3 | finish | deploy | force | = m1:stopping m2 m3:stopped" + web},
		"a forced restart takes over":     {v1, v2, "halt app/m3 | finish | roll | finish | rollout running | roll force | finish | rollout succeeded"},
		"one child can be restarted":      {v1, v2, "halt app/m3 | finish | deploy | restart app/m1 | = m1:stopping m2 m3:stopped" + web},
		"other programs are no peers":     {strings.Replace(v1, "m3=v1/store", "m3=other", 1), v2, "halt app/m3 | finish | roll | finish | rollout succeeded"},
		"nor are the users of one volume": {strings.Replace(v1, "['m2']", "['m1']", 1), v2, "halt app/m3 | finish | roll | finish | rollout succeeded"},
		"a cancel keeps the majority": {v1, members("v2/store", ", 'update': <'min_healthy_time': '1m'>"),
			"deploy | finish | leaderless | ended app/m3 error | cancel | = m1 m2 m3:backoff" + web},
	} {
		t.Run(name, func(t *testing.T) { playReshape(t, c.before, c.after, c.script) })
	}
}

func TestDrainSaysThatAPeerIsDown(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 n2 n3")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, members("store", ""))}})
	m1 := p.s.Child(key(appName, "m1"))
	data := Volume{Key: m1.Key, Node: m1.Node, Copy: "1"}
	p.apply(Command{OpenVolumes: &OpenVolumes{User: m1.Key, Inc: m1.Inc, Volumes: []Volume{data}}})
	advisesToWait := func() bool {
		return slices.ContainsFunc(p.s.Staying(m1.Node, 10), func(s sup.Staying) bool {
			return s.Child == "m1" && strings.Contains(s.Reason, "keep the node up, because m3 is stopped")
		})
	}
	p.run("finish | drain " + string(m1.Node) + " | finish")
	p.want("advice while all peers serve", advisesToWait(), "false")
	p.run("halt app/m3 | finish")
	p.want("advice while m3 is stopped", advisesToWait(), "true")
}

func TestMaxPerNodeKeepsNoChildFromItsVolume(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	spec := shortManifest(t, "db=a{'volumes': ['data'], 'max_per_node': 1} web=b{'after': ['db']}")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec}})
	p.run("leader | leader")
	db, data := p.s.Child(key(appName, "db")), Volume{Key: key(appName, "data"), Node: "n1", Copy: "1"}
	p.apply(Command{OpenVolumes: &OpenVolumes{User: db.Key, Inc: db.Inc, Volumes: []Volume{data}}})
	p.run("finish | ended app/db error | finish")
	p.want("children", p.statuses(), "db web")

	spec = shortManifest(t, "db=a2{'volumes': ['data'], 'max_per_node': 1} web=b{'after': ['db']}")
	changes, _ := p.s.Changes(&spec)
	for _, start := range p.s.Starts(&spec, changes, 10) {
		p.want(fmt.Sprint("nodes for ", start.Key), len(start.Nodes), "1")
	}
}

func TestApplySaysHowToStartAStoppedChild(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a sub{;b} | finish | halt app/a | halt app/sub/b | finish")
	changes := []sup.Change{{Action: sup.ChangeRestart, Child: "a"}, {Action: sup.ChangeSet, Child: "sub"}, {Action: sup.ChangeRestart, Child: "sub/b"}}
	got := strings.Join(p.s.Apart(appName, changes), "\n")
	for _, command := range []string{"`supnode restart app/a`", "`supnode restart app/sub/b`"} {
		p.want(fmt.Sprintf("mentions of %s in %q", command, got), strings.Count(got, command), "1")
	}
}

func TestApplyBesideAStoppedReplica(t *testing.T) {
	const two, halt = "web=a{'count': 2}", "halt app/web.1 | finish | "
	for name, c := range map[string]struct{ before, after, script string }{
		"the other is replaced": {two, "web=b{'count': 2}", halt + "deploy | finish | = web.1:stopped web.2 | rollout succeeded"},
		"also beside a silent node": {two, "web=b{'count': 2}",
			halt + "unresponsive n3 | deploy | finish | = web.1:stopped web.2 | rollout succeeded"},
		"it returns if that fails": {two, "web=b{'count': 2}",
			halt + "deploy | until web.2 | initfailed app/web.2 no | finish | = web.1:stopped web.2 | rollout failed"},
		"it is not removed":   {two, "web=b{'count': 1}", halt + "deploy | finish | = web.1:stopped web.2 | rollout failed"},
		"a restart leaves it": {two, "", halt + "roll | finish | rollout failed"},
		"two others take turns": {"web=a{'count': 3}", "web=b{'count': 3, 'update': <'max_parallel': 2>}",
			halt + "deploy | until web.2 | = web.1:stopped web.2:restarting web.3 | finish | rollout succeeded"},
	} {
		t.Run(name, func(t *testing.T) { playReshape(t, c.before, c.after, c.script) })
	}
}

func TestAddedChildCannotBreakTheDependencyOfAnEmptySet(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, "a=a b=b{'count': 0, 'after': ['a']}")}})
	p.run("finish | terminate app/a | finish | add app a:temporary")
	p.wantOutcome(sup.CodeInvalidSpec)
}

func TestCorrectedStartCountsAsAFailedApply(t *testing.T) {
	const route = "{'route': 'shop.test'}"
	p := newPlayer(t, format.Version)
	apply := func(children string) {
		spec := shortManifest(t, children)
		spec.Compose = true
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec}})
	}
	p.run("nodes n1")
	apply("web=a" + route)
	p.run("finish | stop app | finish")
	apply("web=a" + route + " extra=b")
	p.run("leader | running app/extra")
	apply("web=c" + route + " extra=b")
	p.ask(Command{CancelRollout: &CancelRollout{Supervisor: appName}})
	p.run("finish")
	p.wantMixed("true")
}

func TestAddedChildCannotTakeTheAliasOfASibling(t *testing.T) {
	p := deployed(t, `{"id": "a", "command": "/a", "port": 80, "aliases": ["db"]}`)
	for _, child := range []string{"db=b", "b=b{'port': 81, 'aliases': ['DB']}", "b=b{'port': 81, 'aliases': ['a']}"} {
		p.ask(Command{StartChild: &StartChild{Supervisor: appName, Spec: &shortManifest(t, child).Children[0]}})
		p.wantOutcome(sup.CodeInvalidSpec)
	}
}

func TestRevertedJobShowsItsFailure(t *testing.T) {
	const job = "{'restart': 'transient', 'ready': <'exit': true>}"
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, "migrate=v1"+job)}})
	p.run("leader | ended app/migrate normal")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, "migrate=v2"+job)}})
	p.run("leader | initfailed app/migrate syntax")
	c := p.s.Child(key(appName, "migrate"))
	p.want("last exit", p.s.info(c).LastExit.Detail, "syntax")
	p.want("completed for its dependents", c.hasCompleted(), "true")
}

func TestUpdateWaitsForThePortsThatWorked(t *testing.T) {
	const ports = "{'publish': [<'listen': '80', 'port': 8000>, <'listen': '81', 'port': 8001>]}"
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, "web=v1"+ports+" db=db{'publish': 82}")}})
	p.run("finish")
	apply := func(version string) Command {
		return Command{ApplyManifest: &ApplyManifest{Spec: shortManifest(t, "web="+version+ports+" db=db{'publish': 82}"), Listening: []int{80}}}
	}
	p.want("checked ports", slices.Sorted(maps.Keys(p.s.ReplacedBackends(apply("v2")))), "[80 81]")
	p.ask(apply("v2"))
	web := key(appName, "web")
	p.workUntilStarting(web)
	p.want("awaited ports", p.s.AwaitedPorts(p.s.Child(web)), "[8000]")

	p.apply(slowStartReport(p.s.Child(web), p.s.index, listenClientTimeout))
	p.ask(apply("v3")) // it corrects the overdue start
	p.want("children", p.statuses(), "db web:stopping")
	p.run("finish | ended app/web error | leader")
	p.want("awaited ports after a crash", p.s.AwaitedPorts(p.s.Child(web)), "[]")
}

func TestStopDuringAnApplyDoesNotStartARemovedSubtree(t *testing.T) {
	const batch = `{"id": "batch", "supervisor": {"children": [{"id": "job", "command": "/job"}]}},`
	const web, added = `{"id": "web", "command": "/$V"}`, `, {"id": "new", "command": "/new", "after": ["web"]}`
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, batch+web, "v1")}})
	p.run("finish | advance 1m")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, web+added, "v2")}})
	p.workUntilStarting(key(appName, "web"))
	p.want("children", p.statuses(), "batch:stopped web:restarting")
	p.run("stop app")
	p.want("children", p.statuses(), "batch:exited web:stopping")
	p.run("finish | resume app | finish")
	p.want("children", p.statuses(), "batch web")
}
