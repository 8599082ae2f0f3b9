package fsm

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// The only reasons for which supnode may interrupt a start or a job, or delete data.
const (
	asked   = "the request says so: "
	limited = "a stated limit: "
)

// TestEveryLossHasAReason runs each of the operations against a fresh copy of a cluster that holds
// what a user would hate to lose. testdata/losses.table records what was interrupted or deleted.
// Every log command needs an operation, and so does every flag of a request.
func TestEveryLossHasAReason(t *testing.T) {
	original, covered := newEstate(t), coverage{}
	var table strings.Builder
	for _, op := range operations {
		e := original.copy(t)
		op.run(e)
		result := e.lastResult()
		for _, b := range e.log {
			entry, err := Decode(b)
			expect.NoError(t, err)
			covered.add(reflect.ValueOf(entry.Commands))
		}
		losses := e.losses()
		fmt.Fprintf(&table, "%-58s %s\n", op.name, result)
		for _, line := range losses {
			fmt.Fprintf(&table, "    %s\n", line)
		}
		if op.reason != "" {
			fmt.Fprintf(&table, "    (%s)\n", op.reason)
		}
		hasReason := strings.HasPrefix(op.reason, asked) || strings.HasPrefix(op.reason, limited)
		if hasReason != (len(losses) > 0) {
			t.Errorf("%s: the losses %q do not match the reason %q", op.name, losses, op.reason)
		}
	}
	for _, name := range commandsAndFlags() {
		if !covered[name] {
			t.Errorf("%s has no row; add it to operations", name)
		}
	}
	expect.File(t, "testdata/losses.table", table.String())
}

// commandsAndFlags lists, in the form of coverage, the log commands and the flags that clients and actors set.
func commandsAndFlags() (names []string) {
	for command := range reflect.TypeFor[Command]().Fields() {
		kind, isCommand := commandKinds[command.Type]
		if !isCommand {
			continue
		}
		names = append(names, "Command."+command.Name)
		for f := range command.Type.Elem().Fields() {
			if f.Type.Kind() == reflect.Bool && (kind.summarize != nil || command.Name == "Checkpoint") {
				names = append(names, command.Type.Elem().Name()+"."+f.Name)
			}
		}
	}
	return names
}

// The children of the supervisors of an estate.
const (
	estateWorker = `, {"id": "worker", "command": "/worker"}`
	estateSite   = `{"id": "web", "command": "/$V", "route": "site.test", "port": 8000}` + estateWorker
	estateFresh  = `{"id": "web", "command": "/$V", "route": "fresh.test", "port": 8001, "init_timeout": "5m"}` + estateWorker
	estateKeys   = `"supervisor": {"strategy": "simple_one_for_one", "child_template": {"behavior": "cart"}}`
	estateDB     = `{"id": "db", "command": "/$V", "volumes": ["data"]}`
	estateApp    = estateDB + `, {"id": "counter", "behavior": "cart"}`
	estateCarts  = `, {"id": "carts", ` + estateKeys + `}`
	estateShards = `, {"id": "shard", "count": 2, ` + estateKeys + `}`
)

// An estate is a cluster with these supervisors. All children are on n1; n2 is empty, and n3 is down.
//
//	site    revision 3 is being applied, and its web server is migrating
//	fresh   is starting for the first time, and its web server is migrating
//	cron    has a running job
//	app     has a volume and a checkpoint, and since revision 2 also keys with state
//	old     is stopped, and has a checkpoint, a key with state and a volume on n3
type estate struct {
	*player
	test    *testing.T
	work    map[sup.Key]sup.Incarnation // the starts and the job
	saved   keySet
	volumes []Volume
}

func newEstate(t *testing.T) *estate {
	e := &estate{player: newPlayer(t, format.Version), test: t}
	e.run("register n1 cart exec | register n3 cart exec | down n3")
	for _, v := range []Volume{{Key: key("app", "data"), Node: "n1", Copy: "a"}, {Key: key("old", "data"), Node: "n3", Copy: "b"}} {
		e.ask(Command{BindVolume: &BindVolume{Volume: v}})
		e.volumes = append(e.volumes, v)
	}
	e.ask(Command{PutSecret: &PutSecret{Name: "password", Value: []byte("1")}})
	for _, m := range []sup.Spec{
		e.spec("old", `{"id": "counter", "behavior": "cart"}`+estateCarts, ""),
		e.spec("app", estateApp, "v1"), e.spec("app", estateApp+estateCarts+estateShards, "v1"),
		e.spec("site", estateSite, "v1"), e.spec("site", estateSite, "v2"),
	} {
		request := e.ask(Command{ApplyManifest: &ApplyManifest{Spec: m}})
		e.run("finish | advance 1m")
		if o, _, _ := e.s.Outcome(request); o == nil || o.Problem != nil {
			t.Fatalf("the apply of %s ended with %+v\n%s", m.Name, o, &e.out)
		}
	}
	for _, n := range []sup.Name{"old/carts", "app/carts", "app/shard.2"} {
		e.ask(Command{Activate: &Activate{Key: key(n, "ann"), Create: true}})
		e.run(fmt.Sprintf("finish | keep %s/ann 1", n))
	}
	e.run("keep app/counter 1 | keep old/counter 1 | stop old | finish")
	(&cronPlayer{e.player, sup.Schedule{Every: 1e9, Timeout: 3600e9}}).play("edit 1 | due | due | finish")
	e.ask(Command{ApplyManifest: &ApplyManifest{Spec: e.spec("site", estateSite, "v3")}})
	e.ask(Command{ApplyManifest: &ApplyManifest{Spec: e.spec("fresh", estateFresh, "v1")}})
	e.run("ended site/web shutdown | leader | running fresh/worker | register n2 cart exec")

	e.saved, e.work = storedCheckpoints(e.s), map[sup.Key]sup.Incarnation{}
	for k, phase := range map[sup.Key]Phase{key("site", "web"): Placed, key("fresh", "web"): Placed, jobKey: Running} {
		c := e.s.Child(k)
		if c == nil || c.Phase != phase {
			t.Fatalf("%s is not %s\n%s", k, phase, &e.out)
		}
		e.work[k] = c.Inc
	}
	e.want("checkpoints", len(e.saved), "5")
	return e
}

func (e *estate) spec(name sup.Name, children, version string) sup.Spec {
	m := deployment(e.test, children, version)
	m.Name, m.Intensity.Exceeded = name, sup.ExceededWait
	return m
}

func (e *estate) copy(t *testing.T) *estate {
	c := *e
	c.work = maps.Clone(e.work)
	c.player = &player{world: &world{t: t, s: copyOf(t, e.s), placing: true, keys: e.keys}}
	return &c
}

// lastResult describes the result of the last command.
func (e *estate) lastResult() string {
	switch r := e.last.Results[len(e.last.Results)-1]; r.Status {
	case Refused:
		return "refused: " + string(r.Problem.Code)
	case Stale:
		return "stale"
	}
	return "accepted"
}

// losses lets the cluster react while the starts and the job go on, and then lets them finish.
func (e *estate) losses() (lines []string) {
	report := func(what string, keys []string) {
		if len(keys) > 0 {
			lines = append(lines, what+": "+strings.Join(slices.Sorted(slices.Values(keys)), " "))
		}
	}
	e.react()
	var interrupted, deleted, unbound []string
	for k, inc := range e.work {
		if c := e.s.Child(k); c == nil || c.Inc != inc || !c.isActive() {
			interrupted = append(interrupted, k.String())
		}
	}
	e.work = nil
	e.react()
	remaining := storedCheckpoints(e.s)
	for t := range e.s.trees.All() {
		for d := range t.removed.keys() {
			remaining[d.Key] = true
		}
	}
	for k := range maps.Keys(e.saved) {
		if !remaining[k] {
			deleted = append(deleted, k.String())
		}
	}
	for _, v := range e.volumes {
		if !e.s.Volume(v.Key).isBoundTo(v.Node, v.Copy) {
			unbound = append(unbound, v.Key.String())
		}
	}
	report("interrupts", interrupted)
	report("deletes the state of", deleted)
	report("retires the volume", unbound)
	return lines
}

// react plays the nodes and the leader until they have nothing to do. Only the starts in work do not end.
func (e *estate) react() {
	const maxRounds = 20
	for round, idle := 0, 0; round < maxRounds && idle < 2; round++ {
		commands := []Command{{Tick: &Tick{}}}
		for _, m := range e.s.members {
			for c := range m.slots.all() {
				departs := m.node.Status == MemberDraining || c.Toward != ""
				switch {
				case c.Phase == Stopping:
					commands = append(commands, Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitShutdown}})
				case departs && e.s.Moves(c).Now && e.s.unplaceableReason(c) == "":
					commands = append(commands, Command{Move: &Move{Key: c.Key, Inc: c.Inc}})
				case c.Phase == Placed && e.work[c.Key] != c.Inc:
					commands = append(commands, Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportRunning}})
				}
			}
		}
		idle++
		if len(commands) > 1 {
			idle = 0
		}
		e.commit(e.entryAfter(20e9, commands...)) // long enough for update.monitor
	}
}
