//go:build integration

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
	"github.com/supnode/supnode/test/machine"
)

// journalingChild returns the program whose journals show when it started and stopped.
func journalingChild(t testing.TB) string {
	return machine.Program(t, "test/jepsen-lite/journal/child")
}

// slowStop makes a child stop slowly enough for a test to observe the stop and act during it.
var slowStop = map[string]any{"shutdown_timeout": "8s"}

// storyCluster is a cluster that scenarios share.
type storyCluster struct{ *harness.Cluster }

// startStoryCluster starts three nodes with the harness's lease. Failovers do not wait for it.
func startStoryCluster(t *testing.T) *storyCluster {
	t.Helper()
	return startStoryClusterWith(t, history.Timing{})
}

func startStoryClusterWith(t *testing.T, timing history.Timing) *storyCluster {
	t.Helper()
	return &storyCluster{harness.Start(t, harness.Config{Timing: timing, Allow: []string{journalingChild(t)}, Log: t.Logf})}
}

// scenario is one supervisor and its children's journals. It may belong to a subtest, so it reports
// to t and not to the cluster's test.
type scenario struct {
	*storyCluster
	t      *testing.T
	name   string
	dir    string // of the journals
	orders string // where a child finds its trigger
	reader *journal.Reader
}

// childDef is a child of a manifest.
type childDef struct {
	id    string
	node  string   // pinned; empty: round_robin
	flags []string // of the child program
	more  map[string]any
	tree  map[string]any // the settings of a sub-supervisor, if the child is not a command
	defs  []childDef     // of the tree
}

// newScenario returns a scenario whose supervisor is named after the test.
func (s *storyCluster) newScenario(t *testing.T) *scenario {
	t.Helper()
	d := &scenario{storyCluster: s, t: t, name: strings.ReplaceAll(t.Name()[strings.LastIndex(t.Name(), "/")+1:], " ", "_"), dir: t.TempDir(), orders: t.TempDir()}
	d.reader = journal.NewReader(d.dir)
	return d
}

// spec returns a child spec, or a template if the child has no ID.
func (d *scenario) spec(k childDef) map[string]any {
	if k.tree != nil {
		tree := maps.Clone(k.tree)
		tree["children"] = d.specs(k.defs)
		spec := map[string]any{"id": k.id, "supervisor": tree}
		maps.Copy(spec, k.more)
		return spec
	}
	args := append([]string{"-dir", d.dir, "-crash-file", d.trigger(k.id)}, k.flags...)
	spec := map[string]any{"behavior": "exec", "args": []any{map[string]any{"command": journalingChild(d.t), "args": args}}}
	if k.id != "" {
		spec["id"] = k.id
	}
	if k.node != "" {
		spec["selector"] = map[string]any{"node": k.node, "fallback": "least_loaded"}
	}
	maps.Copy(spec, k.more)
	return spec
}

func (d *scenario) specs(defs []childDef) (all []any) {
	for _, k := range defs {
		all = append(all, d.spec(k))
	}
	return all
}

// begin starts the supervisor.
func (d *scenario) begin(strategy string, more map[string]any, defs ...childDef) {
	d.t.Helper()
	expect.NoError(d.t, d.API.StartSupervisor(d.Ctx, d.manifest(strategy, more, defs...), d.name))
	d.allRun(defs)
}

// manifest builds the supervisor's manifest.
func (d *scenario) manifest(strategy string, more map[string]any, defs ...childDef) map[string]any {
	m := map[string]any{"name": d.name, "strategy": strategy, "selector": "round_robin", "children": d.specs(defs)}
	maps.Copy(m, more)
	return m
}

// allRun waits until exactly these children are there and run, at every level of the tree.
func (d *scenario) allRun(defs []childDef) {
	d.t.Helper()
	d.running(ids(defs)...)
	for _, k := range defs {
		if k.tree != nil {
			d.of(k.id).allRun(k.defs)
		}
	}
}

// of returns the scenario of a sub-supervisor.
func (d *scenario) of(id string) *scenario {
	sub := *d
	sub.name = d.name + "/" + id
	return &sub
}

// path returns the supervisor's API path.
func (d *scenario) path() string { return "/v1/supervisors/" + url.PathEscape(d.name) }

func ids(defs []childDef) (all []string) {
	for _, k := range defs {
		all = append(all, k.id)
	}
	return all
}

// trigger returns the file whose creation makes a child exit.
func (d *scenario) trigger(id string) string { return filepath.Join(d.orders, "end-of-"+id) }

// crash makes a child exit with its -exit-code, by default 1.
func (d *scenario) crash(id string) {
	d.t.Helper()
	expect.NoError(d.t, os.WriteFile(d.trigger(id), nil, 0o644))
}

// lives returns the journals by child, oldest first.
func (d *scenario) lives() map[string][]history.Life {
	d.t.Helper()
	all, err := d.reader.Lives()
	expect.NoError(d.t, err)
	by := map[string][]history.Life{}
	for _, l := range all {
		if l.Role == history.Main && l.Start != 0 {
			by[l.Child] = append(by[l.Child], l)
		}
	}
	for id := range by {
		slices.SortFunc(by[id], func(a, b history.Life) int { return cmp.Compare(a.Incarnation, b.Incarnation) })
	}
	return by
}

// newest returns a child's newest journal.
func (d *scenario) newest(id string) (l history.Life) {
	d.t.Helper()
	if all := d.lives()[id]; len(all) > 0 {
		l = all[len(all)-1]
	}
	return l
}

// until waits until a condition returns nil.
func (d *scenario) until(what string, ok func() error) {
	d.t.Helper()
	expect.NoError(d.t, cluster.Until(d.Ctx, what, func(context.Context) error { return ok() }))
}

// running waits until exactly these children are listed in this order, and each has written to its
// journal.
func (d *scenario) running(want ...string) {
	d.t.Helper()
	d.until("all to run", func() error {
		children, err := d.API.Children(d.Ctx, d.name)
		if err != nil {
			return err
		}
		var got []string
		for _, c := range children {
			if c.Status != "running" {
				return fmt.Errorf("%s is %s %s", c.ID, c.Status, c.Pending)
			}
			if l := d.newest(c.ID); l.Incarnation != c.Incarnation {
				return fmt.Errorf("%s has no journal for incarnation %d", c.ID, c.Incarnation)
			}
			got = append(got, c.ID)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("children are %v", got)
		}
		return nil
	})
}

// awaitRestart waits until these children have restarted since before.
func (d *scenario) awaitRestart(before map[string][]history.Life, want ...string) {
	d.t.Helper()
	d.until("a restart", func() error {
		for _, id := range want {
			old := before[id]
			if l := d.newest(id); l.Incarnation <= old[len(old)-1].Incarnation {
				return fmt.Errorf("%s has not restarted", id)
			}
		}
		return nil
	})
}

// stopped waits until the supervisor has stopped, for that reason.
func (d *scenario) stopped(reason string) {
	d.t.Helper()
	d.until("the supervisor to stop", func() error {
		s, err := d.API.Supervisor(d.Ctx, d.name)
		if err != nil || s.Status != "stopped" {
			return errors.Join(err, fmt.Errorf("status is %s", s.Status))
		}
		if s.Reason != reason {
			d.t.Fatalf("stop reason = %q, want %q", s.Reason, reason)
		}
		return nil
	})
}

// startedInOrder checks that the children's newest runs started in order.
func (d *scenario) startedInOrder(want ...string) {
	d.t.Helper()
	for i := 1; i < len(want); i++ {
		a, b := d.newest(want[i-1]), d.newest(want[i])
		if a.Incarnation >= b.Incarnation {
			d.t.Errorf("%s did not start before %s", a, b)
		}
	}
}

// endedInOrder checks that runs exited in order.
func endedInOrder(t *testing.T, lives ...history.Life) {
	t.Helper()
	for i := 1; i < len(lives); i++ {
		if a, b := lives[i-1], lives[i]; a.Last() >= b.Last() {
			t.Errorf("%s did not exit before %s", a, b)
		}
	}
}

// endedBefore checks that these runs exited before a child's newest run started.
func (d *scenario) endedBefore(id string, lives ...history.Life) {
	d.t.Helper()
	for _, l := range lives {
		if n := d.newest(id); l.Last() >= n.Start {
			d.t.Errorf("%s had not exited when %s started", l, n)
		}
	}
}

// checkStarts checks how many times each child has started since before.
func (d *scenario) checkStarts(before map[string][]history.Life, want map[string]int) {
	d.t.Helper()
	now := d.lives()
	for id, n := range want {
		if got := len(now[id]) - len(before[id]); got != n {
			d.t.Errorf("%s started %d more times, want %d", id, got, n)
		}
	}
}

// supervisor is the supervisor as the API shows it.
func (d *scenario) supervisor() cluster.Supervisor {
	d.t.Helper()
	s, err := d.API.Supervisor(d.Ctx, d.name)
	expect.NoError(d.t, err)
	return s
}

// end stops the supervisor.
func (d *scenario) end() {
	d.t.Helper()
	expect.NoError(d.t, d.API.StopSupervisor(d.Ctx, d.name, d.name+"-end"))
}

// killAsLeader kills a server while it leads. A scenario places its children on the other servers, and
// a slow disk may have moved the leadership to one of them since.
func (d *scenario) killAsLeader(server string) {
	d.t.Helper()
	d.until(server+" to lead", func() error {
		_, err := d.API.Do(d.Ctx, "POST", "/v1/raft/transfer-leadership", url.Values{"to": {server}}, nil, nil, "")
		return err
	})
	expect.NoError(d.t, d.Node(server).Kill())
}

// restartNode starts a node again and waits until it is ready.
func (d *scenario) restartNode(node string) {
	d.t.Helper()
	expect.NoError(d.t, d.Node(node).Start())
	expect.NoError(d.t, d.Ready(d.Ctx, node))
}

// events returns a summary of the supervisor's events.
func (d *scenario) events() (all []string) {
	d.t.Helper()
	for since := uint64(0); ; {
		var page struct {
			Events []json.RawMessage `json:"events"`
			Next   uint64            `json:"next"`
		}
		_, err := d.API.Do(d.Ctx, "GET", "/v1/events", map[string][]string{"since": {fmt.Sprint(since)}}, nil, &page, "")
		expect.NoError(d.t, err)
		if len(page.Events) == 0 {
			return all
		}
		for _, raw := range page.Events {
			var e struct{ Type, Supervisor, Child, Reason string }
			expect.NoError(d.t, json.Unmarshal(raw, &e))
			if e.Supervisor == d.name {
				all = append(all, strings.TrimSpace(strings.Join([]string{e.Type, e.Child, e.Reason}, " ")))
			}
		}
		since = page.Next
	}
}
