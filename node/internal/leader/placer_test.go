package leader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

func TestBatchStartIsOneEntryWithItsPlacements(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.seen()
	w.entries = nil
	id := w.ask(start("a", sup.RoundRobin, "x", "y", "z", "u"))
	w.want(len(w.log) == 1 && len(w.log[0].Entry.Placements) == 4,
		"the start led to the proposals %+v, want one with four placements", w.log)
	acts := w.commit()
	w.want(len(w.log) == 0 && len(w.entries) == 1, "nothing is left to propose")
	ans := of[Answer](acts)
	w.want(len(ans) == 1 && ans[0].ID == id && ans[0].Result.Status == fsm.Pending,
		"the commit led to the answers %+v, want one that says that request %v is pending", ans, id)
	for i, n := range []sup.NodeName{"n1", "n2", "n3", "n1"} {
		c := []string{"x", "y", "z", "u"}[i]
		w.want(w.node(key("a", c)) == n, "round_robin puts %s on %s, not %s", c, n, w.node(key("a", c)))
	}
	w.want(w.st.Cursor("a") == "n1", "the cursor is %s", w.st.Cursor("a"))
	sp := w.spawns(acts, "n1")
	w.want(len(sp) == 2, "n1 got the spawns %+v at the commit, want two", sp)
	w.want(sp[0].Key == key("a", "x") && sp[0].Session == w.session["n1"] && sp[0].Inc.Index == w.index,
		"the first spawn is %+v, want a/x in the session %v at index %d", sp[0], w.session["n1"], w.index)
}

func TestBatchCrashIsOneCommit(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.LeastLoaded, "x", "y", "z"))
	w.settle()
	w.running()
	old := w.st.Child(key("a", "x")).Inc
	w.entries = nil
	w.seen()
	w.report(key("a", "x"), fsm.ReportEnded, sup.ExitError)
	acts := w.commit()
	w.want(len(w.log) == 0 && len(w.entries) == 1, "one entry")
	c := w.st.Child(key("a", "x"))
	w.want(c.Phase == fsm.Placed && old.Less(c.Inc), "placed again in the same entry: %+v", c)
	w.want(len(w.spawns(acts, c.Node)) == 1, "and spawned")
	var acked int
	for _, f := range w.frames(acts, "n1") {
		acked += len(f.Acks)
	}
	w.want(acked == 1, "the report is acknowledged, %d", acked)
}

func TestBatchWaitingRequestsShareEntry(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", nil))
	w.settle()
	w.entries = nil
	for i := range 100 {
		w.ask(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "a", Spec: child(fmt.Sprint("c", i))}})
	}
	w.want(len(w.log) == MaxInFlight, "%d in flight", len(w.log))
	w.seen()
	w.settle()
	w.want(len(w.entries) == MaxInFlight+1, "100 requests in %d entries", len(w.entries))
	w.want(len(of[Answer](w.seen())) == 100, "each has its answer")
	w.want(w.st.CountOn("n1") == 100, "local_first: all on the home, %d", w.st.CountOn("n1"))
}

func child(id string) *sup.ChildSpec {
	c := sup.ChildSpec{ID: sup.ChildID(id), Behavior: "job"}.WithDefaults()
	return &c
}

func TestBatchQueuesAreBounded(t *testing.T) {
	w := three(t)
	for i := range uint64(MaxInFlight) {
		w.step(ReadAsked{ID: i + 1})
	}
	w.seen()
	for range MaxRequests + 5 {
		w.ask(start("a", nil))
	}
	ans := of[Answer](w.seen())
	w.want(len(ans) == 5, "%d requests were answered at once, want the 5 beyond the limit", len(ans))
	w.want(ans[0].Result.Status == fsm.Refused, "the first answer is %+v, want a refusal", ans[0].Result)
	w.want(ans[0].Result.Problem.Code == sup.CodeBusy && ans[0].Result.Problem.Bound == MaxRequests,
		"the refusal is %s with the bound %d, want %s with %d",
		ans[0].Result.Problem.Code, ans[0].Result.Problem.Bound, sup.CodeBusy, MaxRequests)
	w.commit()
	last := w.log[len(w.log)-1].Entry
	b, err := fsm.Encode(last, format.Version)
	w.want(err == nil, "encoding the last entry: %v", err)
	w.want(len(last.Commands) > 100 && len(last.Commands) <= MaxCommands,
		"the last entry has %d commands, want 101 to %d", len(last.Commands), MaxCommands)
	w.want(len(b) <= MaxEntryBytes, "the last entry has %d bytes, want at most %d", len(b), MaxEntryBytes)
}

func TestBatchReportIsNotProposedTwice(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", nil, "x"))
	w.settle()
	r := fsm.Report{Key: key("a", "x"), Inc: w.st.Child(key("a", "x")).Inc, Kind: fsm.ReportRunning}
	for range 5 {
		w.from("n1", lease.FromAgent{Reports: []fsm.Report{r}})
	}
	w.want(len(w.log) == 1, "%d proposals", len(w.log))
	w.up("n1") // its stream was replaced meanwhile
	w.from("n1", lease.FromAgent{Reports: []fsm.Report{r}})
	w.want(len(w.log) == 1, "%d proposals", len(w.log))
	fs := w.frames(w.commit(), "n1")
	w.want(len(fs) == 1 && len(fs[0].Acks) == 1 && fs[0].Acks[0].Inc == r.Inc,
		"the new stream got the frames %+v, want one that acknowledges only the report of %v", fs, r.Inc)
	w.from("n1", lease.FromAgent{Reports: []fsm.Report{r}})
	fs = w.frames(w.commit(), "n1")
	w.want(len(fs) == 1 && len(fs[0].Acks) == 1, "a stale report is acknowledged too")
}

func TestMutantAnswerBeforeCommit(t *testing.T) {
	w := three(t, mutant("answer_before_commit"))
	w.ask(start("a", nil))
	ans := of[Answer](w.seen())
	w.want(len(ans) == 1 && ans[0].Result.Status == fsm.OK,
		"the mutant gave the answers %+v before the commit, want one OK", ans)
	w.settle()
	w.want(len(of[Answer](w.seen())) == 0, "only once")
}

func TestS29LeastLoadedCountsPendingPlacements(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.LeastLoaded, "1", "2", "3", "4", "5"))
	w.ask(start("b", sup.LeastLoaded, "1", "2", "3", "4")) // while a is in flight
	w.want(len(w.log) == 2, "%d in flight", len(w.log))
	w.settle()
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		w.want(w.st.CountOn(n) == 3, "%s has %d of 9", n, w.st.CountOn(n))
	}
}

// The round_robin cursor is replicated state, so it carries over between entries and leaders.
func TestS29RoundRobinResumesFromReplicatedCursor(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.RoundRobin, "1", "2"))
	w.settle()
	w.running()
	add := func(id string) sup.NodeName {
		w.ask(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "a", Spec: child(id)}})
		w.settle()
		w.running()
		return w.node(key("a", id))
	}
	w.want(w.node(key("a", "2")) == "n2", "the second child is on %q, want n2", w.node(key("a", "2")))
	third := add("3")
	fourth := add("4")
	w.want(third == "n3" && fourth == "n1",
		"the next children are on %q and %q, want n3 and then, wrapping around, n1", third, fourth)
	w.lead()
	w.ready("n1", "n2", "n3")
	w.want(add("5") == "n2" && add("6") == "n3", "another leader continues")
}

func TestS29LeaderChoosesRandomNode(t *testing.T) {
	draws := []uint64{2, 0, 1}
	w := three(t, func(c *Config) { c.Draw = func() uint64 { d := draws[0]; draws = draws[1:]; return d } })
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.Random, "x", "y", "z"))
	w.settle()
	x, y, z := w.node(key("a", "x")), w.node(key("a", "y")), w.node(key("a", "z"))
	w.want(x == "n3" && y == "n1" && z == "n2",
		"the children are on %q, %q and %q, want n3, n1 and n2 as drawn", x, y, z)
}

func TestS25LostNodesChildrenMoveInSameEntry(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.RoundRobin, "1", "2", "3", "4", "5", "6"))
	w.settle()
	w.running()
	w.entries = nil
	w.seen()
	w.down("n2")
	w.step(Probed{Node: "n2", Session: w.session["n2"], Refused: true})
	acts := w.commit()
	w.want(len(w.entries) == 1 && len(w.log) == 0, "one entry")
	w.want(w.st.WantingCount() == 0, "%d children want a node after the entry, want 0", w.st.WantingCount())
	w.want(w.st.CountOn("n1") == 3 && w.st.CountOn("n3") == 3,
		"n1 and n3 hold %d and %d children, want 3 each", w.st.CountOn("n1"), w.st.CountOn("n3"))
	w.want(len(w.spawns(acts, "n1"))+len(w.spawns(acts, "n3")) == 2, "both spawned")
}

func TestS29FailoverPrefersANodeWithTheImage(t *testing.T) {
	for _, lacking := range [][]sup.NodeName{{"n1"}, {"n3"}, {"n1", "n3"}} {
		w := newWorld(t)
		nodes := []sup.NodeName{"n1", "n2", "n3"}
		for _, n := range nodes {
			w.member(n, sup.ExecBehavior)
		}
		w.lead(func(c *Config) { c.LackImage = func(sup.Image) []sup.NodeName { return lacking } })
		w.ready(nodes...)
		create := start("a", sup.RoundRobin, "1", "2", "3")
		for i := range create.StartSupervisor.Spec.Children {
			c := &create.StartSupervisor.Spec.Children[i]
			c.Behavior, c.Args = sup.ExecBehavior, sup.Args(sup.ExecArgs{Image: "web"})
		}
		w.ask(create)
		w.settle()
		w.running()
		w.want(w.st.CountOn("n1") == 1 && w.st.CountOn("n3") == 1, "first starts ignore the images")
		w.down("n2")
		for range 100 { // until its lease has expired
			w.renew("n1", second)
			w.renew("n3", second)
			w.run(100 * ms)
		}
		got := w.node(key("a", "2"))
		w.want(got != "" && got != "n2", "the child is on %q after n2 was lost, want another node", got)
		w.want((got != lacking[0] || len(lacking) == 2),
			"the child is on %q, want a node with the image, which %v lack", got, lacking)
	}
}

func TestS28OnlyConnectedNodesTakeChildren(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2")
	w.ask(start("a", sup.RoundRobin, "1", "2", "3"))
	w.settle()
	w.want(w.st.WantingCount() == 3, "a new leader gives n3 time to connect")
	w.advance(2 * w.st.Lease().H)
	w.settle()
	w.want(w.st.CountOn("n1") == 2 && w.st.CountOn("n2") == 1, "n3 is silent")
	w.now += 2300 * ms // n2 and n1 are connected but silent for a TTL
	w.renew("n1", second)
	w.ask(start("b", sup.RoundRobin, "1", "2"))
	w.settle()
	w.want(w.st.CountOn("n2") == 1, "n2 was silent for a TTL")
}

func TestS19LeaderWaitsForFirstNode(t *testing.T) {
	w := three(t)
	id := w.ask(start("a", nil, "x"))
	w.settle()
	w.want(len(of[Answer](w.seen())) == 1 && w.st.WantingCount() == 1, "it waits for %d", id)
	w.up("n3")
	w.settle()
	w.want(w.st.WantingCount() == 1, "the first node to connect does not get every child")
	w.up("n1")
	w.up("n2")
	w.settle()
	w.want(w.node(key("a", "x")) == "n1", "placed as soon as all have connected: %s", w.node(key("a", "x")))
}

func TestS19FirstStartWithoutNodeFails(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	c := start("a", nil, "x")
	c.StartSupervisor.Spec.Children[0].Behavior = "nothing"
	id := w.ask(c)
	w.seen()
	w.commit()
	key := fmt.Sprint("key-", id)
	w.want(len(w.log) == 1 && len(w.log[0].Entry.Unplaced) == 1, "reported immediately: %+v", w.log)
	w.want(w.log[0].Entry.Unplaced[0].Problem.Code == sup.CodeBehaviorNotFound,
		"the child is unplaced with the problem %+v, want %s",
		w.log[0].Entry.Unplaced[0].Problem, sup.CodeBehaviorNotFound)
	w.settle()
	o, _, _ := w.st.Outcome(key)
	w.want(o != nil && o.Problem != nil, "starting an unknown behavior had the outcome %+v, want a problem", o)
	w.want(o.Problem.Code == sup.CodeBehaviorNotFound && o.Problem.Behavior == "nothing",
		`the problem is %s for the behavior %q, want %s for "nothing"`,
		o.Problem.Code, o.Problem.Behavior, sup.CodeBehaviorNotFound)
	// Pinned to a node that lacks the behavior.
	c = start("b", sup.OnNode("n2"), "x")
	c.StartSupervisor.Spec.Children[0].Behavior = "nothing"
	id = w.ask(c)
	w.settle()
	o, _, _ = w.st.Outcome(fmt.Sprint("key-", id))
	w.want(o != nil && o.Problem != nil, "starting an unknown behavior on n2 had the outcome %+v, want a problem", o)
	w.want(o.Problem.Code == sup.CodeBehaviorNotFound && o.Problem.Node == "n2",
		"the problem is %s on the node %q, want %s on n2", o.Problem.Code, o.Problem.Node, sup.CodeBehaviorNotFound)
	// Pinned to an unknown node.
	id = w.ask(start("c", sup.OnNode("n9"), "x"))
	w.settle()
	o, _, _ = w.st.Outcome(fmt.Sprint("key-", id))
	const detail = `no node can take child "x" of supervisor "c" now: n1: the child is pinned to n9; n2: `
	w.want(o != nil && o.Problem != nil, "starting a child on an unknown node had the outcome %+v, want a problem", o)
	w.want(o.Problem.Code == sup.CodeNoAvailableNode && len(o.Problem.Reasons) == 4,
		"the problem is %s with the reasons %+v, want %s with four reasons",
		o.Problem.Code, o.Problem.Reasons, sup.CodeNoAvailableNode)
	w.want(strings.HasPrefix(o.Problem.Detail, detail),
		"the problem says %q, want the prefix %q", o.Problem.Detail, detail)
}

func TestS19S26PinnedChildWaitsAndReportsReasonOnce(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.OnNode("n2"), "x", "y"))
	w.settle()
	w.running()
	w.down("n2")
	w.entries = nil
	w.step(Probed{Node: "n2", Session: w.session["n2"], Refused: true})
	w.settle()
	x := w.st.Child(key("a", "x"))
	want := "no_available_node: n1: the child is pinned to n2; n2: down; n3: the child is pinned to n2"
	w.want(x.Wants, "a/x is %+v, want it waiting for a node", x)
	w.want(x.PendingReason == want, "PendingReason = %q, want %q", x.PendingReason, want)
	w.want(len(w.entries) == 2, "%d entries", len(w.entries))
	told := func() (n int) {
		for _, e := range w.entries {
			n += len(e.Unplaced)
		}
		return n
	}
	w.want(told() == 2, "each reason is reported once: %d", told())
	for range 100 {
		for _, n := range []sup.NodeName{"n1", "n3"} {
			w.renew(n, second)
		}
		w.run(100 * ms)
	}
	w.want(told() == 2, "reasons are not repeated: %d", told())
	// The reasons change with the nodes.
	w.session["n4"] = sup.Session{}
	w.join("n4")
	w.settle()
	w.want(told() == 4, "changed reasons are reported: %d", told())
	w.join("n2")
	w.settle()
	w.want(w.node(key("a", "x")) == "n2" && w.node(key("a", "y")) == "n2", "they start when it is back")
}

func TestPendingChildIsPlacedOnceAnApplyDropsItsImpliedPin(t *testing.T) {
	w := three(t)
	for _, n := range []sup.NodeName{"n4", "n5"} {
		w.member(n, sup.ExecBehavior)
	}
	w.ready("n4", "n5")
	apply := func(pin sup.NodeName) {
		child := sup.ChildSpec{ID: "x", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "/web"})}
		child.Imply(func(i *sup.Implied) { i.Node = pin })
		w.ask(fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: sup.Spec{Name: "a", Children: []sup.ChildSpec{child}}.WithDefaults()}})
		w.settle()
	}
	apply("n4")
	w.running()
	w.down("n4")
	for range 300 { // its lease ends, and so do those of the nodes without commands
		w.renew("n5", second)
		w.run(100 * ms)
	}
	w.want(w.st.Child(key("a", "x")).PendingReason != "", "the child is %+v, want it waiting", w.st.Child(key("a", "x")))
	apply("")
	w.want(w.node(key("a", "x")) == "n5", "the child is %+v, want it on n5", w.st.Child(key("a", "x")))
}

func TestS33RestartOfPendingChildFailsWithoutNode(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.OnNode("n2"), "x"))
	w.settle()
	w.running()
	w.down("n2")
	w.step(Probed{Node: "n2", Session: w.session["n2"], Refused: true})
	w.settle()
	pending := w.st.Child(key("a", "x")).PendingReason
	w.want(pending != "", "pending")
	for range 2 {
		id := w.ask(fsm.Command{RestartChild: &fsm.RestartChild{Key: key("a", "x")}})
		w.settle()
		o, _, _ := w.st.Outcome(fmt.Sprint("key-", id))
		w.want(o != nil && o.Problem != nil, "restarting the pending child had the outcome %+v, want a problem", o)
		w.want(o.Problem.Code == sup.CodeNoAvailableNode && len(o.Problem.Reasons) == 3,
			"the problem is %s with the reasons %+v, want %s with three reasons",
			o.Problem.Code, o.Problem.Reasons, sup.CodeNoAvailableNode)
		w.want(w.st.Child(key("a", "x")).PendingReason == pending, "still pending: %+v", w.st.Child(key("a", "x")))
	}
	w.join("n2")
	w.settle()
	w.want(w.node(key("a", "x")) == "n2", "it starts when its node is back")
}

func TestS18AfterFailedInitAnotherNodeIsPreferred(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", nil, "x"))
	w.settle()
	w.running()
	w.report(key("a", "x"), fsm.ReportEnded, sup.ExitError)
	w.settle()
	w.want(w.node(key("a", "x")) == "n1", "a crash starts at home again")
	w.entries = nil
	w.report(key("a", "x"), fsm.ReportInitFailed, sup.ExitError)
	w.settle()
	w.want(w.node(key("a", "x")) != "n1" && len(w.entries) == 1, "a failed init elsewhere, in the same entry: %s", w.node(key("a", "x")))
}

func TestIgnoredPlacementIsRetriedWithoutSpinning(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.ask(start("a", sup.OnNode("n2"), "x"))
	// n2 registers again before the placement is applied.
	w.apply(fsm.Entry{Commands: []fsm.Command{{Register: w.registration("n2")}}})
	w.commit()
	w.want(w.st.Child(key("a", "x")).Wants, "ignored")
	w.settle()
	w.want(len(w.entries) < 10, "%d entries", len(w.entries))
	w.session["n2"] = w.st.Node("n2").Session
	w.up("n2")
	w.run(second)
	w.want(w.node(key("a", "x")) == "n2", "placed in the new session")
}

func TestPlacementsOfLargeLossAreBoundedAndPipelined(t *testing.T) {
	const children = 10000
	w := loaded(t, 3, children)
	w.entries = nil
	w.down("n2")
	w.step(Probed{Node: "n2", Session: w.session["n2"], Refused: true})
	lost := w.st.CountOn("n2")
	w.want(len(w.log) > 1 || lost < MaxPlacements, "the rest follows without waiting for the commit: %d entries", len(w.log))
	total := 0
	for _, p := range w.log {
		total += len(p.Entry.Placements)
		w.want(len(p.Entry.Placements) <= MaxPlacements, "%d placements", len(p.Entry.Placements))
		b, err := fsm.Encode(p.Entry, p.Version)
		w.want(err == nil && len(b) <= MaxEntryBytes+8192, "an entry of %d bytes: %v", len(b), err)
	}
	w.want(total == lost, "%d placements for %d children", total, lost)
	w.settle()
	placed := w.st.CountOn("n1") + w.st.CountOn("n3")
	invalid := w.st.Check()
	w.want(w.st.WantingCount() == 0, "%d children want a node after settling, want 0", w.st.WantingCount())
	w.want(placed == children, "n1 and n3 hold %d children, want all %d", placed, children)
	w.want(invalid == nil, "Check() = %v, want no error", invalid)
}

// loaded is a leader of nodes with running children spread over them.
func loaded(t testing.TB, nodes, children int) *world {
	w := newWorld(t)
	w.quick = true
	var names []sup.NodeName
	for i := range nodes {
		n := sup.NodeName(fmt.Sprint("n", i+1))
		w.member(n)
		names = append(names, n)
	}
	w.lead()
	w.ready(names...)
	ids := make([]string, children)
	for i := range ids {
		ids[i] = fmt.Sprint("c", i)
	}
	w.ask(start("a", sup.RoundRobin, ids...))
	w.settle()
	w.running()
	w.seen()
	return w
}

func TestS26PinnedChildIsPlacedOnReconnect(t *testing.T) {
	w := three(t)
	w.ready("n1", "n2", "n3")
	w.down("n2")
	w.ask(start("a", sup.OnNode("n2"), "x"))
	w.settle()
	w.want(w.st.WantingCount() == 1, "n2 may come back: it waits")
	w.up("n2")
	w.settle()
	w.want(w.node(key("a", "x")) == "n2", "placed as soon as n2 is connected")
}
