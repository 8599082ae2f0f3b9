//go:build integration

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/machine"
)

// Scenarios without node failures share one cluster, each with its own supervisor.
// The test is not parallel, because its subtests would wait behind all other tests of the package
// while the cluster's deadline runs, and would then share the machine with the databases.
func TestStories(t *testing.T) {
	s := startStoryCluster(t)
	for _, story := range []struct {
		name string
		run  func(*scenario)
	}{
		{"S7 one_for_one restarts the one that failed", oneForOne},
		{"S8 one_for_all stops in reverse and starts in order", oneForAll},
		{"S9 rest_for_one leaves the earlier ones alone", restForOne},
		{"S2 an exited transient child restarts with its group", transientInAGroup},
		{"S3 a temporary sibling is removed", temporaryBystander},
		{"S13 a stop is in reverse order over nodes", stopInReverse},
		{"S14 a child that ignores TERM is killed in time", ignoresTerm},
		{"S15 one crash too many stops a group", intensityOfAGroup},
		{"S32 terminate interrupts a group restart", terminateDuringRestart},
		{"S33 a manual restart affects one child", manualRestart},
		{"S20 the backoff grows", backoff},
		{"S38 any_significant stops at the first exit", anySignificant},
		{"S38 all_significant stops at the last exit", allSignificant},
		{"S34 simple_one_for_one numbers its children and stops them together", simple},
		{"a tree starts in order and stops in reverse over its levels", treeInOrder},
		{"a subtree restarts in order with its group", subtreeInAGroup},
		{"a sub-supervisor with too many restarts is restarted with its initial children", treeRestarts},
		{"a transient sub-supervisor with too many restarts stays down", treeStaysDown},
		{"a tree with no restart left stops level by level", treeGivesUp},
		{"an apply keeps unchanged children", liveChange},
		{"S49 a change replaces a quarter at a time", changeWithoutOutage},
		{"S50 a failed replacement is reverted", changeReverts},
		{"a new order needs no restart", newOrder},
		{"a change of the strategy is refused", otherStrategy},
		{"the CLI shows the differences first", changeByCommand},
		{"a sub-supervisor that differs is updated from within", changeOfATree},
	} {
		t.Run(story.name, func(t *testing.T) {
			t.Parallel()
			story.run(s.newScenario(t))
		})
	}
}

func oneForOne(d *scenario) {
	d.begin("one_for_one", nil, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"})
	before := d.lives()
	d.crash("b")
	d.awaitRestart(before, "b")
	d.running("a", "b", "c")
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 0})
	d.end()
}

func oneForAll(d *scenario) {
	d.begin("one_for_all", limit(3), childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"}, childDef{id: "d"})
	d.startedInOrder("a", "b", "c", "d")
	before := d.lives()
	d.crash("b")
	d.awaitRestart(before, "a", "b", "c", "d")
	d.running("a", "b", "c", "d")
	now := d.lives()
	endedInOrder(d.t, now["b"][0], now["d"][0], now["c"][0], now["a"][0])
	d.endedBefore("a", now["b"][0], now["d"][0], now["c"][0], now["a"][0])
	d.startedInOrder("a", "b", "c", "d")
	d.checkStarts(before, map[string]int{"a": 1, "b": 1, "c": 1, "d": 1})
	if s := d.supervisor(); s.RestartsInWindow != 1 {
		d.t.Errorf("one group restart counts %d in the window (S8)", s.RestartsInWindow)
	}
	d.end()
}

func restForOne(d *scenario) {
	d.begin("rest_for_one", nil, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"}, childDef{id: "d"})
	before := d.lives()
	d.crash("b")
	d.awaitRestart(before, "b", "c", "d")
	d.running("a", "b", "c", "d")
	now := d.lives()
	endedInOrder(d.t, now["b"][0], now["d"][0], now["c"][0])
	d.endedBefore("b", now["d"][0], now["c"][0])
	d.startedInOrder("b", "c", "d")
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 1, "d": 1})
	d.end()
}

func transientInAGroup(d *scenario) {
	d.begin("one_for_all", nil, childDef{id: "a", flags: []string{"-exit-code", "0"}, more: map[string]any{"restart": "transient"}}, childDef{id: "b"})
	before := d.lives()
	d.crash("a")
	d.until("a to be exited", func() error { return d.is("a", "exited") })
	d.checkStarts(before, map[string]int{"a": 0, "b": 0}) // S4: a clean exit triggers nothing
	d.crash("b")
	d.awaitRestart(before, "a", "b")
	d.running("a", "b")
	d.startedInOrder("a", "b")
	d.end()
}

// is returns an error unless a child has the given status.
func (d *scenario) is(id, status string) error {
	children, err := d.API.Children(d.Ctx, d.name)
	if err != nil {
		return err
	}
	for _, c := range children {
		if c.ID == id && c.Status == status {
			return nil
		}
	}
	return fmt.Errorf("children are %+v", children)
}

func temporaryBystander(d *scenario) {
	d.begin("one_for_all", nil, childDef{id: "a"}, childDef{id: "b", more: map[string]any{"restart": "temporary"}}, childDef{id: "c"})
	before := d.lives()
	d.crash("c")
	d.awaitRestart(before, "a", "c")
	d.running("a", "c")
	d.checkStarts(before, map[string]int{"a": 1, "b": 0, "c": 1})
	d.end()
}

func stopInReverse(d *scenario) {
	d.begin("one_for_one", nil, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"}, childDef{id: "d"}, childDef{id: "e"})
	d.end()
	now := d.lives()
	endedInOrder(d.t, now["e"][0], now["d"][0], now["c"][0], now["b"][0], now["a"][0])
	for id, lives := range now {
		if len(lives) != 1 || lives[0].Stop != "SIGTERM" {
			d.t.Errorf("%s exited with %q", id, lives[0].Stop)
		}
	}
	events := d.events()
	want := []string{"child_stopped e shutdown", "child_stopped d shutdown", "child_stopped c shutdown", "child_stopped b shutdown",
		"child_stopped a shutdown", "supervisor_stopped  shutdown"}
	if got := events[max(len(events)-len(want), 0):]; !slices.Equal(got, want) {
		d.t.Errorf("the events end with %q", got)
	}
}

func ignoresTerm(d *scenario) {
	d.begin("one_for_all", nil,
		childDef{id: "a"},
		childDef{id: "b", flags: []string{"-ignore-term"}, more: map[string]any{"shutdown_timeout": "300ms"}},
		childDef{id: "c", flags: []string{"-ignore-term"}, more: map[string]any{"shutdown_timeout": "0s"}})
	asked := history.Now()
	d.end()
	now := d.lives()
	endedInOrder(d.t, now["c"][0], now["b"][0], now["a"][0])
	// The last record of b may be long before its kill, but a is stopped right after that.
	if took := now["a"][0].Last().Sub(asked); took < 300*time.Millisecond {
		d.t.Errorf("b was killed %v after the stop request, before its timeout", took)
	}
	for _, want := range []string{"child_stopped c killed", "child_stopped b killed", "child_stopped a shutdown"} {
		if !slices.Contains(d.events(), want) {
			d.t.Errorf("%q is not among %q", want, d.events())
		}
	}
}

func intensityOfAGroup(d *scenario) {
	d.begin("rest_for_one", map[string]any{"restart_intensity": map[string]any{"max_restarts": 1, "within": "1m"}}, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"})
	before := d.lives()
	d.crash("b")
	d.awaitRestart(before, "b", "c")
	d.running("a", "b", "c")
	before = d.lives()
	d.crash("b")
	d.stopped("max_restarts_exceeded")
	now := d.lives()
	endedInOrder(d.t, now["b"][1], now["c"][1], now["a"][0])
	d.checkStarts(before, map[string]int{"a": 0, "b": 0, "c": 0})
	_, err := d.API.Do(d.Ctx, "POST", "/v1/supervisors/"+d.name+"/children/a/restart", nil, nil, nil, d.name+"-late")
	if p, ok := err.(*cluster.Problem); !ok || p.Code != "max_restarts_exceeded" {
		d.t.Errorf("S45: a restart returned %v", err)
	}
}

func terminateDuringRestart(d *scenario) {
	d.begin("one_for_all", nil, childDef{id: "a"}, childDef{id: "b", flags: []string{"-ignore-term"}, more: slowStop}, childDef{id: "c"})
	before := d.lives()
	d.crash("c") // b is now asked to stop, and takes its time
	d.until("b to stop", func() error { return d.is("b", "stopping") })
	op := d.API.Operate(d.Ctx, history.OpTerminate, history.Key{Supervisor: d.name, Child: "c"}, nil, d.name+"-cut")
	if op.Outcome != history.OK {
		d.t.Fatalf("terminate: %+v", op)
	}
	d.awaitRestart(before, "a", "b")
	d.running("a", "b")
	d.checkStarts(before, map[string]int{"a": 1, "b": 1, "c": 0})
	d.end()
}

func manualRestart(d *scenario) {
	d.begin("one_for_all", nil, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"})
	before := d.lives()
	op := d.API.Operate(d.Ctx, history.OpRestart, history.Key{Supervisor: d.name, Child: "b"}, nil, d.name+"-hand")
	if op.Outcome != history.OK {
		d.t.Fatalf("restart: %+v", op)
	}
	d.running("a", "b", "c")
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 0})
	if s := d.supervisor(); s.RestartsInWindow != 0 {
		d.t.Errorf("a manual restart counts %d in the window (S16)", s.RestartsInWindow)
	}
	d.end()
}

func simple(d *scenario) {
	expect.NoError(d.t, d.API.StartSupervisor(d.Ctx, map[string]any{"name": d.name, "strategy": "simple_one_for_one", "selector": "round_robin",
		"child_template": d.spec(childDef{flags: []string{"-exit-code", "0"}, more: map[string]any{"restart": "transient"}}), "max_children": 3}, d.name))
	children := "/v1/supervisors/" + d.name + "/children"
	start := func(n int) error {
		_, err := d.API.Do(d.Ctx, "POST", children, nil, map[string]any{"args": []any{}}, nil, fmt.Sprint(d.name, n))
		return err
	}
	for n := range 3 {
		expect.NoError(d.t, start(n))
	}
	d.running("child_1", "child_2", "child_3")
	if p, ok := start(3).(*cluster.Problem); !ok || p.Code != "quota_exceeded" {
		d.t.Errorf("starting a child beyond the limit returned %v", p)
	}
	op := d.API.Operate(d.Ctx, history.OpTerminate, history.Key{Supervisor: d.name, Child: "child_2"}, nil, d.name+"-2")
	if op.Outcome != history.OK {
		d.t.Fatalf("terminate: %+v", op)
	}
	expect.NoError(d.t, start(4))
	d.running("child_1", "child_3", "child_4")
	d.end()
	if got := len(d.lives()["child_1"]); got != 1 {
		d.t.Errorf("child_1 started %d times", got)
	}
}

func backoff(d *scenario) {
	d.begin("one_for_one", nil, childDef{id: "a", more: map[string]any{
		"backoff": map[string]any{"initial": "200ms", "max": "1s", "factor": 3, "jitter": 0, "reset_after": "1m"}}})
	var waits []time.Duration
	for range 2 {
		before := d.lives()
		d.crash("a")
		d.awaitRestart(before, "a")
		d.running("a")
		now := d.lives()["a"]
		waits = append(waits, now[len(now)-1].Start.Sub(now[len(now)-2].Last()))
	}
	if waits[0] < 200*time.Millisecond || waits[1] < 600*time.Millisecond {
		d.t.Errorf("backoff was %v", waits)
	}
	d.end()
}

// significant children exit with status 0 and are not restarted.
func significant(id string) childDef {
	return childDef{id: id, flags: []string{"-exit-code", "0"}, more: map[string]any{"restart": "transient", "significant": true}}
}

func anySignificant(d *scenario) {
	d.begin("one_for_one", map[string]any{"auto_shutdown": "any_significant"}, childDef{id: "a"}, significant("b"), childDef{id: "c"})
	d.crash("b")
	d.stopped("shutdown")
	now := d.lives()
	endedInOrder(d.t, now["b"][0], now["c"][0], now["a"][0])
	d.checkStarts(now, map[string]int{"a": 0, "b": 0, "c": 0})
}

func allSignificant(d *scenario) {
	d.begin("one_for_one", map[string]any{"auto_shutdown": "all_significant"}, childDef{id: "a"}, significant("b"), significant("c"))
	d.crash("c")
	d.until("c to be exited", func() error { return d.is("c", "exited") })
	if s := d.supervisor(); s.Status != "running" {
		d.t.Fatalf("one of two has ended, and the supervisor is %s", s.Status)
	}
	d.crash("b")
	d.stopped("shutdown")
	now := d.lives()
	endedInOrder(d.t, now["c"][0], now["b"][0], now["a"][0])
}

// S23: the loss of a node is one group action, not one per child, and counts nothing in the window.
func TestRule_S23_NodeLossIsOneGroupAction(t *testing.T) {
	t.Parallel()
	s := startStoryCluster(t)
	d := s.newScenario(t)
	leader, err := s.Leader(s.Ctx)
	expect.NoError(t, err)
	others := s.Others(leader)
	victim, other := others[0], others[1]
	d.begin("one_for_all", map[string]any{"restart_intensity": map[string]any{"max_restarts": 0, "within": "1m"}},
		childDef{id: "a", node: other}, childDef{id: "b", node: victim}, childDef{id: "c", node: leader}, childDef{id: "d", node: victim})
	before := d.lives()
	expect.NoError(t, s.Node(victim).Kill())
	d.awaitRestart(before, "a", "b", "c", "d")
	d.running("a", "b", "c", "d")
	now := d.lives()
	endedInOrder(t, now["c"][0], now["a"][0])
	d.startedInOrder("a", "b", "c", "d")
	d.checkStarts(before, map[string]int{"a": 1, "b": 1, "c": 1, "d": 1})
	if got := d.supervisor(); got.RestartsInWindow != 0 || got.Status != "running" {
		t.Errorf("the supervisor is %+v", got)
	}
	d.restartNode(victim)
	d.running("a", "b", "c", "d")
	d.checkStarts(before, map[string]int{"a": 1, "b": 1, "c": 1, "d": 1}) // S25: nothing moves back
}

// A group restart is replicated: the leader dies in the middle of it, while a child takes its time to stop, and the next
// one finishes it, in order, starting nothing twice and skipping nothing.
func TestGroupRestartSurvivesItsLeader(t *testing.T) {
	t.Parallel()
	s := startStoryCluster(t)
	d := s.newScenario(t)
	leader, err := s.Leader(s.Ctx)
	expect.NoError(t, err)
	others := s.Others(leader)
	d.begin("one_for_all", limit(3), childDef{id: "a", node: others[0]},
		childDef{id: "b", node: others[1], flags: []string{"-ignore-term"}, more: slowStop},
		childDef{id: "c", node: others[0]}, childDef{id: "d", node: others[1]})
	before := d.lives()
	d.crash("c")
	d.until("b to stop", func() error { return d.is("b", "stopping") })
	d.killAsLeader(leader)
	d.awaitRestart(before, "a", "b", "c", "d")
	d.running("a", "b", "c", "d")
	now := d.lives()
	endedInOrder(t, now["c"][0], now["d"][0], now["b"][0], now["a"][0])
	d.endedBefore("a", now["b"][0], now["a"][0])
	d.startedInOrder("a", "b", "c", "d")
	d.checkStarts(before, map[string]int{"a": 1, "b": 1, "c": 1, "d": 1})
	if got := d.supervisor(); got.RestartsInWindow != 1 {
		t.Errorf("the group restart counts %d in the window", got.RestartsInWindow)
	}
	d.restartNode(leader)
}

// S20: the wait is replicated: a new leader neither forgets nor restarts it.
func TestRule_S20_BackoffSurvivesLeader(t *testing.T) {
	t.Parallel()
	ttl := machine.Bound(time.Second, machine.Lease) // a short lease gives a tight upper bound
	timing := history.Timing{H: ttl / 10, TTL: ttl}
	s := startStoryClusterWith(t, timing)
	d := s.newScenario(t)
	leader, err := s.Leader(s.Ctx)
	expect.NoError(t, err)
	const wait = 3 * time.Second
	d.begin("one_for_one", nil, childDef{id: "a", node: s.Others(leader)[0], more: map[string]any{
		"backoff": map[string]any{"initial": wait.String(), "max": "10s", "factor": 2, "jitter": 0, "reset_after": "1m"}}})
	before := d.lives()
	d.crash("a")
	d.killAsLeader(leader)
	d.awaitRestart(before, "a")
	now := d.lives()["a"]
	// Cluster time pauses without a leader, which can extend the backoff.
	if took := now[1].Start.Sub(now[0].Last()); took < wait || took > wait+timing.Takeover()+2*ttl {
		t.Errorf("backoff was %v, want %v", took, wait)
	}
	d.restartNode(leader)
	d.running("a")
}
