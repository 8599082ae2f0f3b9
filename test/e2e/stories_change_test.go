//go:build integration

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// apply applies a manifest and returns a summary of the changes.
func (d *scenario) apply(m map[string]any, dryRun bool, key string) (changes []string, err error) {
	var out struct {
		Changes []struct{ Action, Child string } `json:"changes"`
	}
	query := url.Values{}
	if dryRun {
		query.Set("dry_run", "true")
	}
	_, err = d.API.Do(d.Ctx, "PUT", d.path(), query, m, &out, key)
	for _, c := range out.Changes {
		changes = append(changes, strings.TrimSpace(c.Action+" "+c.Child))
	}
	return changes, err
}

func (d *scenario) changes(want []string, m map[string]any, dryRun bool) {
	d.t.Helper()
	got, err := d.apply(m, dryRun, "")
	expect.NoError(d.t, err)
	if !slices.Equal(got, want) {
		d.t.Errorf("changes = %q, want %q", got, want)
	}
}

func liveChange(d *scenario) {
	d.begin("one_for_all", nil, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"}, childDef{id: "d"})
	before := d.lives()
	// Remove c, change b, and add e and f, with f first.
	defs := []childDef{{id: "f"}, {id: "a"}, {id: "b", flags: []string{"-tick", "20ms"}}, {id: "d"}, {id: "e"}}
	next := d.manifest("one_for_all", limit(7), defs...)
	want := []string{"stop c", "set", "reorder", "start f", "restart b", "start e"}
	d.changes(want, next, true)
	d.running("a", "b", "c", "d") // a dry run changes nothing
	d.checkStarts(before, map[string]int{"a": 0, "b": 0, "c": 0, "d": 0})

	d.changes(want, next, false)
	d.allRun(defs)
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 0, "d": 0, "e": 1, "f": 1})
	now := d.lives()
	endedInOrder(d.t, now["c"][0], now["b"][0])
	d.endedBefore("f", now["c"][0], now["b"][0])
	d.startedInOrder("f", "b", "e")
	if s := d.supervisor(); s.RestartsInWindow != 0 || s.TotalRestarts != 0 {
		d.t.Errorf("a change counts as a restart: %+v", s)
	}
	d.changes(nil, next, false) // already applied

	// The new order is the one in which they stop.
	d.end()
	now = d.lives()
	endedInOrder(d.t, now["e"][0], now["d"][0], now["b"][1], now["a"][0], now["f"][0])
}

func newOrder(d *scenario) {
	d.begin("rest_for_one", nil, childDef{id: "a"}, childDef{id: "b"}, childDef{id: "c"})
	before := d.lives()
	d.changes([]string{"reorder"}, d.manifest("rest_for_one", nil, childDef{id: "c"}, childDef{id: "b"}, childDef{id: "a"}), false)
	d.running("c", "b", "a")
	d.checkStarts(before, map[string]int{"a": 0, "b": 0, "c": 0})
	d.crash("b")
	d.awaitRestart(before, "b", "a")
	d.running("c", "b", "a")
	d.startedInOrder("b", "a")
	d.checkStarts(before, map[string]int{"c": 0, "b": 1, "a": 1})
	d.end()
}

func otherStrategy(d *scenario) {
	d.begin("one_for_one", nil, childDef{id: "a"}, childDef{id: "b"})
	before := d.lives()
	for _, dryRun := range []bool{true, false} {
		_, err := d.apply(d.manifest("one_for_all", nil, childDef{id: "a"}), dryRun, "")
		if p, ok := err.(*cluster.Problem); !ok || p.Status != 409 || p.Code != "wrong_strategy" {
			d.t.Errorf("changing the strategy returned %v", err)
		}
	}
	d.running("a", "b")
	d.checkStarts(before, map[string]int{"a": 0, "b": 0})
	d.end()
}

// A sub-supervisor whose manifest differs keeps its unchanged children (S56).
func changeOfATree(d *scenario) {
	tree := func(more ...childDef) childDef {
		return childDef{id: "db", tree: map[string]any{"strategy": "one_for_all"}, defs: append([]childDef{{id: "d1"}, {id: "d2"}}, more...)}
	}
	still := childDef{id: "still", tree: map[string]any{}, defs: []childDef{{id: "s1"}}}
	d.begin("rest_for_one", nil, childDef{id: "a"}, tree(), still, childDef{id: "b"})
	before := d.lives()
	defs := []childDef{{id: "a"}, tree(childDef{id: "d3"}), still, {id: "b"}}
	d.changes([]string{"set db", "start db/d3"}, d.manifest("rest_for_one", nil, defs...), false)
	d.allRun(defs)
	d.startedInOrder("d1", "d2", "d3")
	d.checkStarts(before, map[string]int{"a": 0, "b": 0, "s1": 0, "d1": 0, "d2": 0, "d3": 1})
	d.end()
}

// The leader dies during an apply, while a child is stopping. The next leader completes the apply
// and answers the request.
func changeSurvivesItsLeader(d *scenario) {
	leader, err := d.Leader(d.Ctx)
	expect.NoError(d.t, err)
	others := d.Others(leader)
	d.begin("rest_for_one", nil, childDef{id: "a", node: others[0]},
		childDef{id: "b", node: others[1], flags: []string{"-ignore-term"}, more: slowStop},
		childDef{id: "c", node: others[0]})
	before := d.lives()
	defs := []childDef{{id: "a", node: others[0]}, {id: "b", node: others[0]}, {id: "d", node: others[1]}}
	next := d.manifest("rest_for_one", nil, defs...)
	type answer struct {
		changes []string
		err     error
	}
	answers := make(chan answer, 1)
	go func() {
		changes, err := d.apply(next, false, d.name+"-change")
		answers <- answer{changes, err}
	}()
	d.until("b to stop", func() error { return d.is("b", "stopping") })
	d.killAsLeader(leader)
	got := <-answers
	expect.NoError(d.t, got.err)
	if want := []string{"stop c", "restart b", "start d"}; !slices.Equal(got.changes, want) {
		d.t.Errorf("changes = %q, want %q", fmt.Sprint(got.changes), want)
	}
	d.allRun(defs)
	now := d.lives()
	endedInOrder(d.t, now["c"][0], now["b"][0])
	d.endedBefore("b", now["c"][0], now["b"][0])
	d.startedInOrder("b", "d")
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 0, "d": 1})
	d.restartNode(leader)
	d.end()
}

// A group and its restarting subtree wait for an absent node without counting restarts. A new
// manifest unblocks them immediately.
func changeFreesAGroup(d *scenario) {
	leader, err := d.Leader(d.Ctx)
	expect.NoError(d.t, err)
	others := d.Others(leader)
	away, here := others[0], others[1]
	pinned := func(node string) childDef {
		return childDef{id: "d1", more: map[string]any{"selector": map[string]any{"node": node}}}
	}
	defs := func(node string) []childDef {
		return []childDef{{id: "a", node: here}, {id: "db", tree: limit(0), defs: []childDef{pinned(node)}}, {id: "b", node: leader}}
	}
	d.begin("one_for_all", limit(1), defs(away)...)
	before := d.lives()
	expect.NoError(d.t, d.Node(away).Kill())
	d.until("d1 to wait", func() error { return d.of("db").is("d1", "pending") })
	d.crash("a")
	d.awaitRestart(before, "a")
	d.until("d1 to wait in its restart", func() error { return d.of("db").is("d1", "pending") })
	op := d.API.Operate(d.Ctx, history.OpRestart, history.Key{Supervisor: d.name + "/db", Child: "d1"}, nil, d.name+"-hand")
	if op.Outcome != history.Refused || !strings.Contains(op.Detail, "no_available_node") {
		d.t.Errorf("restart: %+v", op)
	}
	d.changes([]string{"restart db"}, d.manifest("one_for_all", limit(1), defs(here)...), false)
	d.allRun(defs(here))
	d.startedInOrder("a", "d1", "b")
	d.checkStarts(before, map[string]int{"a": 1, "d1": 1, "b": 1})
	if got := d.supervisor(); got.RestartsInWindow != 1 {
		d.t.Errorf("the supervisor is %+v", got)
	}
	d.restartNode(away)
	d.end()
}

// The CLI prints the differences and then the result.
func changeByCommand(d *scenario) {
	d.begin("one_for_one", nil, childDef{id: "a"}, childDef{id: "b"})
	before := d.lives()
	defs := []childDef{{id: "a"}, {id: "c"}}
	file := filepath.Join(d.t.TempDir(), "pool.json")
	manifest, err := json.Marshal(d.manifest("one_for_one", nil, defs...))
	expect.NoError(d.t, err)
	expect.NoError(d.t, os.WriteFile(file, manifest, 0o644))
	supnode := func(args ...string) []string {
		cmd := exec.CommandContext(d.Ctx, d.Binary, args...)
		cmd.Env = append(os.Environ(), "SUPNODE_ADDR=http://"+d.Node("n2").Admin)
		var warnings strings.Builder
		cmd.Stderr = &warnings
		out, err := cmd.Output()
		if err != nil {
			d.t.Fatalf("supnode %q: %v\n%s%s", args, err, out, &warnings)
		}
		return strings.Fields(string(out))
	}
	differences := []string{d.name, "stop", "b", "-", d.name, "start", "c", "-"}
	if out := supnode("apply", "--dry-run", file); len(out) < 4 || !slices.Equal(out[4:], differences) {
		d.t.Errorf("supnode apply --dry-run printed %q", out)
	}
	d.checkStarts(before, map[string]int{"a": 0, "b": 0})
	d.running("a", "b")
	if out := supnode("apply", file); len(out) < 12 || !slices.Equal(out[4:12], differences) {
		d.t.Errorf("supnode apply printed %q", out)
	}
	d.allRun(defs)
	d.checkStarts(before, map[string]int{"a": 0, "b": 0, "c": 1})
	d.end()
}

// A quarter of nine children is replaced at a time, so at most two are down.
func changeWithoutOutage(d *scenario) {
	var before, after []childDef
	for i := range 9 {
		id := fmt.Sprintf("w%d", i+1)
		before = append(before, childDef{id: id, flags: []string{"-tick", "20ms"}})
		after = append(after, childDef{id: id, flags: []string{"-tick", "21ms"}})
	}
	d.begin("one_for_one", nil, before...)
	_, err := d.apply(d.manifest("one_for_one", nil, after...), false, "")
	expect.NoError(d.t, err)
	d.allRun(after)
	type instant struct {
		at     history.Instant
		missed int
	}
	var all []instant
	for id, lives := range d.lives() {
		if len(lives) != 2 {
			d.t.Fatalf("%s has started %d times", id, len(lives))
		}
		all = append(all, instant{lives[0].Last(), 1}, instant{lives[1].Start, -1})
	}
	slices.SortFunc(all, func(a, b instant) int { return cmp.Compare(a.at, b.at) })
	missing, most := 0, 0
	for _, x := range all {
		missing += x.missed
		most = max(most, missing)
	}
	if most > 2 {
		d.t.Errorf("%d of 9 children were missing at a time", most)
	}
	d.end()
}

// A command that fails with its new arguments is reverted, the error gives the reason, and its
// siblings are unaffected. If no node can run the new command, the old one is not stopped.
func changeReverts(d *scenario) {
	defs := []childDef{{id: "a"}, {id: "b"}, {id: "c"}}
	d.begin("one_for_one", nil, defs...)
	before := d.lives()
	_, err := d.apply(d.manifest("one_for_one", nil, childDef{id: "a"}, childDef{id: "b", flags: []string{"-no-such-flag"}}, childDef{id: "c", flags: []string{"-tick", "20ms"}}), false, "")
	if p, ok := err.(*cluster.Problem); !ok || p.Code != "init_failed" || !strings.Contains(p.Detail, "exit status 2") ||
		!strings.Contains(p.Detail, "reverted to its previous spec") {
		d.t.Errorf("applying a failing command returned %v", err)
	}
	d.allRun(defs)
	d.checkStarts(before, map[string]int{"a": 0, "b": 1, "c": 0})
	d.changes(nil, d.manifest("one_for_one", nil, defs...), true) // the previous specs are in effect

	before = d.lives()
	nowhere := childDef{id: "b", more: map[string]any{"args": []any{map[string]any{"command": "/no/such/program"}}}}
	_, err = d.apply(d.manifest("one_for_one", nil, childDef{id: "a", flags: []string{"-tick", "20ms"}}, nowhere), false, "")
	if p, ok := err.(*cluster.Problem); !ok || p.Code != "no_available_node" || !strings.Contains(p.Detail, `each of n1, n2, n3 reports: command "/no/such/program" does not exist`) {
		d.t.Errorf("applying a missing command returned %v", err)
	}
	d.running("a", "b", "c")
	d.checkStarts(before, map[string]int{"a": 0, "b": 0, "c": 0})
	d.end()
}
