//go:build integration

package e2e

import (
	"slices"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// counts is the result of count_children.
type counts struct{ Specs, Active, Supervisors, Workers int }

func (d *scenario) counts(want counts) {
	d.t.Helper()
	var got counts
	_, err := d.API.Do(d.Ctx, "GET", d.path()+"/count", nil, nil, &got, "")
	expect.NoError(d.t, err)
	if got != want {
		d.t.Errorf("the counts of %s are %+v, not %+v", d.name, got, want)
	}
}

// limit is a restart intensity.
func limit(restarts int) map[string]any {
	return map[string]any{"restart_intensity": map[string]any{"max_restarts": restarts, "within": "1m"}}
}

func treeInOrder(d *scenario) {
	inOrder := func(strategy string) map[string]any { return map[string]any{"strategy": strategy} }
	d.begin("rest_for_one", nil, childDef{id: "a"},
		childDef{id: "db", tree: inOrder("one_for_all"), defs: []childDef{{id: "d1"},
			{id: "deep", tree: inOrder("rest_for_one"), defs: []childDef{{id: "e1"}, {id: "e2"}}}, {id: "d2"}}},
		childDef{id: "b"})
	d.startedInOrder("a", "d1", "e1", "e2", "d2", "b")
	d.counts(counts{Specs: 3, Active: 3, Supervisors: 1, Workers: 2})
	d.of("db").counts(counts{Specs: 3, Active: 3, Supervisors: 1, Workers: 2})
	d.of("db").of("deep").counts(counts{Specs: 2, Active: 2, Workers: 2})
	d.end()
	now := d.lives()
	endedInOrder(d.t, now["b"][0], now["d2"][0], now["e2"][0], now["e1"][0], now["d1"][0], now["a"][0])
	d.checkStarts(now, map[string]int{"a": 0, "b": 0, "d1": 0, "d2": 0, "e1": 0, "e2": 0})
	d.of("db").of("deep").stopped("shutdown")
	events := d.events()
	want := []string{"child_stopped b shutdown", "child_stopped db shutdown", "child_stopped a shutdown", "supervisor_stopped  shutdown"}
	if got := events[max(len(events)-len(want), 0):]; !slices.Equal(got, want) {
		d.t.Errorf("the events end with %q", got)
	}
}

// A subtree stops in reverse order and starts in order with its group.
func subtreeInAGroup(d *scenario) {
	d.begin("rest_for_one", nil, childDef{id: "a"}, childDef{id: "b"},
		childDef{id: "db", tree: map[string]any{"strategy": "one_for_all"}, defs: []childDef{{id: "d1"}, {id: "d2"}}}, childDef{id: "c"})
	before := d.lives()
	d.crash("b")
	d.awaitRestart(before, "b", "d1", "d2", "c")
	d.running("a", "b", "db", "c")
	d.of("db").running("d1", "d2")
	now := d.lives()
	endedInOrder(d.t, now["b"][0], now["c"][0], now["d2"][0], now["d1"][0])
	d.endedBefore("b", now["d1"][0], now["c"][0])
	d.startedInOrder("b", "d1", "d2", "c")
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "d1": 1, "d2": 1, "c": 1})
	d.end()
}

func treeRestarts(d *scenario) {
	d.begin("one_for_one", limit(3), childDef{id: "a"}, childDef{id: "db", tree: limit(0), defs: []childDef{{id: "d1"}, {id: "d2"}}})
	db := d.of("db")
	_, err := d.API.Do(d.Ctx, "POST", db.path()+"/children", nil, d.spec(childDef{id: "added"}), nil, d.name+"-add")
	expect.NoError(d.t, err)
	op := d.API.Operate(d.Ctx, history.OpTerminate, history.Key{Supervisor: db.name, Child: "d2"}, nil, d.name+"-d2")
	if op.Outcome != history.OK {
		d.t.Fatalf("terminate: %+v", op)
	}
	db.running("d1", "added")
	before := d.lives()
	d.crash("d1")
	d.awaitRestart(before, "d1", "d2")
	db.running("d1", "d2")
	d.running("a", "db")
	now := d.lives()
	endedInOrder(d.t, now["d1"][0], now["added"][0])
	d.endedBefore("d1", now["added"][0])
	d.checkStarts(before, map[string]int{"a": 0, "d1": 1, "d2": 1, "added": 0})
	if s := d.supervisor(); s.RestartsInWindow != 1 {
		d.t.Errorf("the restart of a sub-supervisor counts %d in its parent's window", s.RestartsInWindow)
	}
	if s := db.supervisor(); s.RestartsInWindow != 0 || s.Status != "running" {
		d.t.Errorf("the restarted sub-supervisor is %+v", s)
	}
	d.end()
}

func treeStaysDown(d *scenario) {
	d.begin("one_for_all", nil, childDef{id: "a"},
		childDef{id: "db", tree: limit(0), defs: []childDef{{id: "d1"}, {id: "d2"}}, more: map[string]any{"restart": "transient"}})
	before := d.lives()
	d.crash("d1")
	d.until("db to be exited", func() error { return d.is("db", "exited") })
	d.of("db").stopped("max_restarts_exceeded")
	d.checkStarts(before, map[string]int{"a": 0, "d1": 0, "d2": 0})
	d.counts(counts{Specs: 2, Active: 1, Supervisors: 1, Workers: 1})
	_, err := d.API.Do(d.Ctx, "POST", d.of("db").path()+"/children/d2/restart", nil, nil, nil, d.name+"-late")
	if p, ok := err.(*cluster.Problem); !ok || p.Code != "max_restarts_exceeded" {
		d.t.Errorf("S45: a restart returned %v", err)
	}
	op := d.API.Operate(d.Ctx, history.OpRestart, history.Key{Supervisor: d.name, Child: "db"}, nil, d.name+"-hand")
	if op.Outcome != history.OK {
		d.t.Fatalf("restart: %+v", op)
	}
	d.running("a", "db")
	d.of("db").running("d1", "d2")
	d.checkStarts(before, map[string]int{"a": 0, "d1": 1, "d2": 1})
	d.end()
}

// One crash at the bottom, with no restart left at any level, takes the whole tree down, each level once.
func treeGivesUp(d *scenario) {
	d.begin("one_for_one", limit(0), childDef{id: "a"},
		childDef{id: "db", tree: limit(0), defs: []childDef{{id: "d1"}, {id: "deep", tree: limit(0), defs: []childDef{{id: "e1"}, {id: "e2"}}}}})
	before := d.lives()
	d.crash("e1")
	d.stopped("max_restarts_exceeded")
	now := d.lives()
	endedInOrder(d.t, now["e1"][0], now["e2"][0], now["d1"][0], now["a"][0])
	d.checkStarts(before, map[string]int{"a": 0, "d1": 0, "e1": 0, "e2": 0})
	d.of("db").stopped("max_restarts_exceeded")
	d.of("db").of("deep").stopped("max_restarts_exceeded")
}

// Scenarios with node failures need a cluster each. Like TestStories, they run before the parallel tests.
func TestTreesThatLoseNodes(t *testing.T) {
	for name, run := range map[string]func(*scenario){
		"S23 one decision at each level of a tree":     lossAtTwoLevels,
		"a change frees a group that waits for a node": changeFreesAGroup,
		"a change survives its leader":                 changeSurvivesItsLeader,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(startStoryCluster(t).newScenario(t))
		})
	}
}

func lossAtTwoLevels(d *scenario) {
	leader, err := d.Leader(d.Ctx)
	expect.NoError(d.t, err)
	others := d.Others(leader)
	victim, other := others[0], others[1]
	none := limit(0)
	none["strategy"] = "one_for_all"
	d.begin("rest_for_one", limit(0), childDef{id: "a", node: other}, childDef{id: "b", node: victim},
		childDef{id: "db", tree: none, defs: []childDef{{id: "d1", node: leader}, {id: "d2", node: victim}}}, childDef{id: "c", node: leader})
	before := d.lives()
	expect.NoError(d.t, d.Node(victim).Kill())
	d.awaitRestart(before, "b", "d1", "d2", "c")
	d.running("a", "b", "db", "c")
	d.of("db").running("d1", "d2")
	now := d.lives()
	// Each level makes its own decision in one entry (S23), so the groups of db and its parent stop
	// concurrently.
	d.endedBefore("b", now["c"][0], now["d1"][0])
	d.startedInOrder("b", "d1", "d2", "c")
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 1})
	for _, id := range []string{"d1", "d2"} { // db's group may be back for a moment before its parent's takes it down
		if got := len(now[id]) - len(before[id]); got > 2 {
			d.t.Errorf("%s started %d more times", id, got)
		}
	}
	if got := d.supervisor(); got.RestartsInWindow != 0 || got.NodeFailures != 1 {
		d.t.Errorf("the supervisor is %+v", got)
	}
	d.restartNode(victim)
	d.end()
}

func TestSubtreeRestartSurvivesItsLeader(t *testing.T) {
	t.Parallel()
	d := startStoryCluster(t).newScenario(t)
	leader, err := d.Leader(d.Ctx)
	expect.NoError(d.t, err)
	others := d.Others(leader)
	d.begin("rest_for_one", limit(3), childDef{id: "a", node: others[0]},
		childDef{id: "db", tree: map[string]any{"strategy": "one_for_all", "restart_intensity": map[string]any{"max_restarts": 0, "within": "1m"}}, defs: []childDef{
			{id: "d1", node: others[0]},
			{id: "d2", node: others[1], flags: []string{"-ignore-term"}, more: slowStop},
			{id: "d3", node: others[1]}}},
		childDef{id: "b", node: others[0]})
	before := d.lives()
	d.crash("d1") // one too many: db stops by itself
	d.until("d2 to stop", func() error { return d.of("db").is("d2", "stopping") })
	d.killAsLeader(leader)
	d.awaitRestart(before, "d1", "d2", "d3", "b")
	d.running("a", "db", "b")
	d.of("db").running("d1", "d2", "d3")
	now := d.lives()
	endedInOrder(d.t, now["d1"][0], now["d3"][0], now["d2"][0], now["b"][0])
	d.endedBefore("d1", now["d2"][0], now["b"][0])
	d.startedInOrder("d1", "d2", "d3", "b")
	d.checkStarts(before, map[string]int{"a": 0, "d1": 1, "d2": 1, "d3": 1, "b": 1})
	if got := d.supervisor(); got.RestartsInWindow != 1 {
		d.t.Errorf("the restart of the subtree counts %d in the window", got.RestartsInWindow)
	}
	d.restartNode(leader)
	d.end()
}
