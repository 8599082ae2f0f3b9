//go:build integration

package fsm

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// gateChecks assert the behavior of earlier versions that no recording of a reasonable size shows. The keys
// name the gates, as TestEveryGateIsGuarded does.
var gateChecks = map[string]func(tb){
	"deliver:RetainedResults":          checkFullTableAdmitsMessages,
	"completeDelivery:RetainedResults": checkNewestReplyIsKept,
	"completeDelivery:EvictedReplies":  checkOldestReplyIsKept,
	"noRoomForMessage:EvictedReplies":  checkRepliesRefuseMessages,
	"expireRequests:RetainedResults":   checkOldestKeyIsEvicted,
	"remembersSurvivorOf:LastCopy":     checkRemovedChildrenShareOneSurvivor,
	"AwaitedPorts:LastCopy":            checkFormerlyRoutedPortIsNotAwaited,
	"isOverdue:OverdueStarts":          checkStartThatListensIsNotOverdue,
	"undoUnpaired:LastCopy":            checkUndoWaitsForALostNode,
	"blockingChild:LoopingGroups":      checkOverdueStartBlocksNoGroup,
	"forgetNode:Volumes":               checkLostServerIsUnknown,
	"leftOverOrphans:LastingState":     checkUpgradeRetainsAnAwaitedKey,
	"portUser:SafeDeploys":             checkPortOfNextRunIsFree,
	"portUser:SafeDeploys:2":           checkPortOfTerminatedReplicaIsFree,
	"possibleStandIns:SafeDeploys":     checkCancellationIgnoresOmittedReplica,
	"register:RecordedServers":         checkServerCannotBeReplaced,
}

func TestEarlierVersionsKeepUnrecordedBehavior(t *testing.T) {
	machine.SkipUnlessLong(t)
	for gate, check := range gateChecks {
		t.Run(gate, func(t *testing.T) { check(t) })
	}
}

// deliverPastLimit delivers calls at version 3 until their replies exceed MaxReplies, and returns the
// outcome of the last one.
func deliverPastLimit(t tb) *Outcome {
	w := newWorldOf(t, 3)
	w.register("n1")
	reply := make([]byte, MaxReply)
	var request string
	for i := range MaxReplies/MaxReply + 1 {
		request = strconv.Itoa(i)
		w.s.Apply(w.s.index+1, Entry{Commands: []Command{
			{Request: &Request{Key: request}, Deliver: &Deliver{Key: key("app", "a"), Node: "n1", Claim: 1}},
			{Delivered: &Delivered{Request: request, Claim: 1, Outcome: &Outcome{Reply: reply}}},
		}})
	}
	outcome, _, _ := w.s.Outcome(request)
	return outcome
}

func checkFullTableAdmitsMessages(t tb) {
	if o := deliverPastLimit(t); o == nil || o.Problem != nil {
		t.Fatal("version 3 has refused a message")
	}
}

func checkNewestReplyIsKept(t tb) {
	if o := deliverPastLimit(t); o == nil || len(o.Reply) != MaxReply {
		t.Fatal("version 3 has dropped the newest reply instead of the oldest")
	}
}

// fillReplies claims more deliveries at version 12 than their replies have room for, and then completes them.
func fillReplies(t tb) *State {
	w := newWorldOf(t, 12)
	w.register("n1")
	var claims, results []Command
	for i := range MaxReplies/MaxReply + 1 {
		request := strconv.Itoa(i)
		claims = append(claims, Command{Request: &Request{Key: request}, Deliver: &Deliver{Key: key("app", "a"), Node: "n1", Claim: 1}})
		outcome := &Outcome{Reply: make([]byte, MaxReply)}
		results = append(results, Command{Delivered: &Delivered{Request: request, Claim: 1, Outcome: outcome}})
	}
	w.s.Apply(w.s.index+1, Entry{Commands: append(claims, results...)})
	return w.s
}

func checkOldestReplyIsKept(t tb) {
	if o, _, _ := fillReplies(t).Outcome("0"); len(o.Reply) != MaxReply {
		t.Fatal("version 12 has dropped the oldest reply instead of the newest")
	}
}

func checkRepliesRefuseMessages(t tb) {
	if fillReplies(t).noRoomForMessage() == nil {
		t.Fatal("version 12 admits a message although the replies are full")
	}
}

func checkOldestKeyIsEvicted(t tb) {
	w := newWorldOf(t, 3)
	w.register("n1")
	oldest := w.ask(Command{Drain: &Drain{Node: "n1"}})
	for i := range maxKeys { // Apply would take several times as long
		ordered.Add(&w.s.requests.own, &request{Key: strconv.Itoa(i), Own: true, Born: testClock + 1})
	}
	w.s.Apply(w.s.index+1, Entry{Clock: testClock + 1})
	if _, _, known := w.s.Outcome(oldest); known {
		t.Fatal("version 3 has protected a client's key from the newer keys of nodes")
	}
}

func checkLostServerIsUnknown(t tb) {
	w := newWorldOf(t, 4)
	w.s.former = []Former{{Cluster: "before the recovery", Lost: []sup.NodeName{"n2"}}}
	w.ask(Command{ForgetNode: &ForgetNode{Node: "n2"}})
	if w.last.Results[0].Status != Refused {
		t.Fatal("version 4 has removed a server that a recovery had lost")
	}
}

func checkServerCannotBeReplaced(t tb) {
	p := &player{world: newWorldOf(t, 1)}
	p.run("servers n1 | register n1 voter=y id=other")
	if problem := p.last.Results[0].Problem; problem == nil || strings.Contains(problem.Detail, "supnode servers") {
		t.Fatalf("version 1 answers a server with a new disk: %v", problem)
	}
}

// checkUpgradeRetainsAnAwaitedKey replays the log of a regression, but lets its upgrade end at version 11.
func checkUpgradeRetainsAnAwaitedKey(t tb) {
	s := serverOptions.New()
	for _, b := range readLogs(t, filepath.Join(regressionDir, "upgrade_while_an_orphaned_key_returns"+regressionSuffix))[0] {
		e := mustDecode(t, b)
		if slices.ContainsFunc(e.Commands, func(c Command) bool { return c.Upgrade != nil }) {
			break
		}
		s.Apply(s.index+1, e)
	}
	s.Apply(s.index+1, Entry{Commands: []Command{{Upgrade: &Upgrade{Version: 11}}}})
	if s.version != 11 || s.trees.Get(appName).detached.Get(key("app/b/keys", "bob")) != nil {
		t.Fatal("version 11 has left the key to the start that awaits it")
	}
}

func checkPortOfNextRunIsFree(t tb) {
	w := newWorldOf(t, 11)
	w.register("n1")
	applyJob := func(port int) {
		job := child("job", sup.Transient)
		job.Port, job.Schedule = port, &sup.Schedule{Cron: "@daily"}
		w.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec("app", job)}})
		w.settle()
	}
	applyJob(8000)
	w.ask(Command{ControlSchedule: &ControlSchedule{Key: key("app", "job"), Action: sup.ScheduleRun}})
	w.settle()
	applyJob(8001)
	web := child("web", sup.Permanent)
	web.Port = 8001
	if p := w.s.checkSiblingPorts("app", &web); p != nil {
		t.Fatalf("version 11 refuses the port of a job's next run: %v", p)
	}
}

// applyReplicas applies the set web with a first port, at a version that expects to be healthy for a minute.
func applyReplicas(w *world, count, port int) {
	web := child("web", sup.Permanent)
	web.Args = sup.Args(sup.ExecArgs{Command: "/web"})
	web.Count, web.Port, web.Update = &count, port, &sup.Update{MinHealthyTime: 60e9}
	manifest, wrong := sup.Spec{Name: "app", Children: []sup.ChildSpec{web}}.Prepared()
	if wrong != nil {
		w.t.Fatalf("the manifest is invalid: %v", wrong)
	}
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: manifest}})
	w.settle()
}

func checkPortOfTerminatedReplicaIsFree(t tb) {
	w := newWorldOf(t, 11)
	w.register("n1")
	applyReplicas(w, 3, 8001)
	w.ask(Command{TerminateChild: &TerminateChild{Key: key("app", "web.2")}})
	w.settle()
	added := child("added", sup.Permanent)
	added.Port = 8002
	if p := w.s.checkSiblingPorts("app", &added); p != nil {
		t.Fatalf("version 11 refuses the port of a terminated replica: %v", p)
	}
}

func checkCancellationIgnoresOmittedReplica(t tb) {
	w := newWorldOf(t, 11)
	w.register("n1")
	applyReplicas(w, 2, 8001)
	applyReplicas(w, 1, 9001)
	w.report(key("app", "web.2"), ReportEnded, sup.ExitError, "")
	w.ask(Command{CancelRollout: &CancelRollout{Supervisor: "app"}})
	if c := w.s.Child(key("app", "web.1")); c.Spec.Port != 9001 || c.Phase != Stopping {
		t.Fatalf("version 11 has not begun to revert %s", compact(c))
	}
}

// beginDeploy applies children in JSON, and lets the leader place them. No child reports.
func beginDeploy(w *world, children string) {
	var spec sup.Spec
	if err := json.Unmarshal([]byte(`{"name": "app", "children": [`+children+`]}`), &spec); err != nil {
		w.t.Fatalf("cannot parse %s: %v", children, err)
	}
	manifest, wrong := spec.Prepared()
	if wrong != nil {
		w.t.Fatalf("the manifest is invalid: %v", wrong)
	}
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: manifest}})
}

func checkFormerlyRoutedPortIsNotAwaited(t tb) {
	w, web := newWorldOf(t, 12), key("app", "web")
	w.register("n1")
	beginDeploy(w, `{"id": "web", "command": "/v1", "route": "shop.test"}`)
	w.settle()
	beginDeploy(w, `{"id": "web", "command": "/v2", "publish": 80}`)
	w.report(web, ReportEnded, sup.ExitShutdown, "")
	if ports := w.s.AwaitedPorts(w.s.Child(web)); ports != nil {
		t.Fatalf("version 12 awaits the ports %v", ports)
	}
}

func checkStartThatListensIsNotOverdue(t tb) {
	w, web := newWorldOf(t, 12), key("app", "web")
	w.register("n1")
	beginDeploy(w, `{"id": "web", "command": "/v1", "route": "shop.test"}`)
	progress := &StartProgress{Elapsed: sup.Of(3 * time.Minute), Left: sup.Of(time.Hour)}
	w.apply(Command{Report: &Report{Key: web, Inc: w.s.Child(web).Inc, Kind: ReportReadiness, Seq: 1, Start: progress}})
	if w.s.isOverdue(w.s.Child(web)) {
		t.Fatalf("version 12 takes a start for overdue that waits for no port")
	}
}

func checkUndoWaitsForALostNode(t tb) {
	const replacement = `{"id": "cache", "command": "/c", "volumes": ["data"], "selector": {"node": "n2"}},
		{"id": "db", "command": "/db", "selector": {"node": "n1"}}`
	w, db := newWorldOf(t, 12), key("app", "db")
	w.register("n1")
	w.register("n2")
	beginDeploy(w, `{"id": "old", "command": "/old", "selector": {"node": "n1"}}`)
	w.settle()
	beginDeploy(w, replacement)
	w.report(key("app", "old"), ReportEnded, sup.ExitShutdown, "")
	w.apply(Command{Tick: &Tick{}}) // places db
	w.report(db, ReportRunning, "", "")
	w.apply(Command{NodeDown: &NodeDown{Node: "n2", Session: w.s.Node("n2").Session}})
	beginDeploy(w, replacement)
	w.apply(Command{Tick: &Tick{}})
	if c := w.s.Child(db); c != nil && c.Phase == Running && w.s.Child(key("app", "old")) == nil {
		t.Fatalf("version 12 has kept the new child %s, and dropped the parked one", compact(c))
	}
}

func checkOverdueStartBlocksNoGroup(t tb) {
	w, web := newWorldOf(t, 12), key("app", "web")
	w.register("n1")
	beginDeploy(w, `{"id": "web", "command": "/v1", "route": "shop.test"}`)
	progress := &StartProgress{Elapsed: sup.Of(3 * time.Minute), Left: sup.Of(time.Hour), Port: 80}
	w.apply(Command{Report: &Report{Key: web, Inc: w.s.Child(web).Inc, Kind: ReportReadiness, Seq: 1, Start: progress}})
	// The first start of a group stands for an apply that no request awaits any more.
	sv := w.s.supervisors.Get("app")
	sv.record.Spec.Strategy, sv.record.Op.Kind = sup.OneForAll, OpGroup
	if c := w.s.blockingChild(sv); c != nil {
		t.Fatalf("version 12 lets an apply take over from the start of %s", c.Key)
	}
}

func checkRemovedChildrenShareOneSurvivor(t tb) {
	child := func(id, fields string) string {
		return fmt.Sprintf(`{"id": %q, "update": {"max_parallel": 2}, %s}`, id, fields)
	}
	w := newWorldOf(t, 12)
	w.register("n1")
	beginDeploy(w, child("web", `"command": "/a", "count": 2`)+","+child("x", `"command": "/x"`)+","+child("y", `"command": "/y"`))
	w.settle()
	w.commit(w.entryAfter(int64(time.Minute), Command{Tick: &Tick{}}))
	beginDeploy(w, child("web", `"command": "/b"`))
	for _, id := range []sup.ChildID{"web.1", "x"} {
		w.report(key("app", id), ReportEnded, sup.ExitShutdown, "")
	}
	if c := w.s.Child(key("app", "y")); c.Phase != Running {
		t.Fatalf("version 12 has not waited for the successor of web.1: %s", compact(c))
	}
}
