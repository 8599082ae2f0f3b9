package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/store"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
	"github.com/supnode/supnode/test/machine"
)

const (
	children = 100 // on three nodes
	atATime  = 4   // commands of a node that move together (docs/operating/maintenance.md)
	turn     = 200 * time.Millisecond
	patience = 60 * time.Second
)

var supnode, child string

func TestMain(m *testing.M) {
	if actors.IsNode() {
		if err := actors.Main(); err != nil {
			fmt.Fprintln(os.Stderr, "a node of actors:", err)
			os.Exit(1)
		}
		return
	}
	os.Exit(func() int {
		machine.ExitIfShort()
		machine.Share()
		dir, err := os.MkdirTemp("", "handover-test-")
		if err == nil {
			defer os.RemoveAll(dir)
			if child, err = journal.Build(dir); err == nil {
				supnode, err = cluster.Build(dir, false)
			}
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return m.Run()
	}())
}

// stage is a cluster whose children keep journals.
type stage struct {
	*cluster.Cluster
	t       *testing.T
	ctx     context.Context
	client  *cluster.Client
	journal *journal.Reader
	dir     string
}

func open(t *testing.T) *stage {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	dir := t.TempDir()
	s := &stage{t: t, ctx: ctx, dir: filepath.Join(dir, "journals")}
	s.check(os.Mkdir(s.dir, 0o755))
	s.journal = journal.NewReader(s.dir)
	c, err := cluster.New(cluster.Config{Binary: supnode, Dir: dir, Nodes: 3, FastFailover: "loopback", Allow: []string{child},
		Timing: history.Timing{H: 500 * time.Millisecond, TTL: machine.Stretch(3 * time.Second)}, ShutdownTimeout: 20 * time.Second})
	s.check(err)
	s.Cluster, s.client = c, c.Client()
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range c.Names() {
				t.Logf("---- %s\n%s", n, c.Node(n).Tail(30))
			}
		}
		s.client.Close()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	s.check(c.Start(ctx))
	return s
}

func (s *stage) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// fill starts the pool and waits until every child has written its start record.
func (s *stage) fill() {
	s.t.Helper()
	var specs []any
	for i := range children {
		specs = append(specs, map[string]any{"id": fmt.Sprintf("w%d", i+1), "behavior": "exec",
			"args": []any{map[string]any{"command": child, "args": []string{"-tick", "1h", "-dir", s.dir}}}})
	}
	// A single counted restart would stop the supervisor.
	s.check(s.client.StartSupervisor(s.ctx, map[string]any{"name": "pool", "selector": "round_robin", "children": specs,
		"restart_intensity": map[string]any{"max_restarts": 0, "within": "1h"}}, "fill"))
	s.await("every child to have started", func(now map[string]history.Life) bool { return len(now) == children })
}

// now returns the newest journal of each child.
func (s *stage) now() map[string]history.Life {
	s.t.Helper()
	now, _ := s.lives()
	return now
}

func (s *stage) lives() (newest map[string]history.Life, all []history.Life) {
	s.t.Helper()
	all, err := s.journal.Lives()
	s.check(err)
	newest = map[string]history.Life{}
	for _, l := range all {
		if l.Start != 0 && l.Incarnation > newest[l.Child].Incarnation {
			newest[l.Child] = l
		}
	}
	return newest, all
}

func (s *stage) await(what string, ok func(map[string]history.Life) bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	s.check(cluster.Until(ctx, what, func(context.Context) error {
		if now := s.now(); !ok(now) {
			on := map[string]int{}
			for _, l := range now {
				on[l.Node]++
			}
			return fmt.Errorf("children run on %v", on)
		}
		return nil
	}))
}

// replaced checks the journals: every child of a node stopped there and restarted once, and no
// other child restarted. It returns their number and their median downtime.
func (s *stage) replaced(before map[string]history.Life, node string) (moved int, missing time.Duration) {
	s.t.Helper()
	now, all := s.lives()
	type process struct {
		incarnation uint64
		pid         int
	}
	ended := map[process]history.Life{}
	count := map[string]int{}
	for _, l := range all {
		if l.Incarnation >= before[l.Child].Incarnation {
			count[l.Child]++
		}
		ended[process{l.Incarnation, l.PID}] = l
	}
	var gaps []time.Duration
	for id, was := range before {
		last := ended[process{was.Incarnation, was.PID}]
		switch {
		case was.Node != node && count[id] != 1:
			s.t.Errorf("%s should be unaffected but has started %d times since", id, count[id])
		case was.Node != node:
		case count[id] != 2 || last.Stop == "":
			s.t.Errorf("%s has started %d times and exited with %q", id, count[id], last.Stop)
		default:
			gaps = append(gaps, now[id].Start.Sub(last.Last()))
		}
	}
	if len(gaps) == 0 {
		s.t.Fatalf("nothing ran on %s", node)
	}
	slices.Sort(gaps)
	return len(gaps), gaps[len(gaps)/2]
}

// peakMoves returns the peak number of concurrent moves, from the log of a node that stayed up. A
// move that outlasts its turn no longer counts, which is common on a slow machine.
func (s *stage) peakMoves(node string, after uint64) (most int) {
	s.t.Helper()
	log, err := store.ReadLog(filepath.Join(s.Node(node).Data, "raft"), after+1, store.MaxRead)
	s.check(err)
	type moving struct {
		inc sup.Incarnation
		at  int64
	}
	open := map[sup.Key]moving{}
	for _, logged := range log {
		if logged.Data == nil {
			continue
		}
		e, err := fsm.Decode(logged.Data)
		s.check(err)
		for _, c := range e.Commands {
			switch {
			case c.Establish != nil:
				clear(open) // a new leader knows only of the moves that it sees stopping
			case c.Report != nil && c.Report.Kind == fsm.ReportRunning && open[c.Report.Key].inc.Less(c.Report.Inc):
				delete(open, c.Report.Key)
			}
		}
		for _, c := range e.Commands {
			if c.Move != nil {
				open[c.Move.Key] = moving{c.Move.Inc, e.Clock}
			}
		}
		n := 0
		for _, m := range open {
			if e.Clock-m.at < int64(turn) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// newest is the index of the newest entry in a node's log.
func (s *stage) newest(node string) uint64 {
	s.t.Helper()
	log, err := store.ReadLog(filepath.Join(s.Node(node).Data, "raft"), 0, 1)
	s.check(err)
	return log[0].Index
}

// checkEvacuation evacuates a node, checks that its children move in batches without counting as
// restarts, and restores the node.
func (s *stage) checkEvacuation(what string, who func() string, do, undo func(node string)) {
	s.t.Helper()
	s.rebalance()
	node, before := who(), s.now()
	other := s.Others(node)[0]
	since := s.newest(other)
	began := time.Now()
	do(node)
	s.empty(node)
	took := time.Since(began)
	moved, missing := s.replaced(before, node)
	most := s.peakMoves(other, since)
	s.t.Logf("%s: %d moved in %v, %d at a time, median downtime %v", what, moved, took.Round(time.Millisecond), most,
		missing.Round(time.Millisecond))
	if moved < children/3 || most > atATime {
		s.t.Errorf("%s: %d were handed over, %d at a time", what, moved, most)
	}
	in, err := s.client.Supervisor(s.ctx, "pool")
	s.check(err)
	if in.Status != "running" || in.TotalRestarts != 0 || in.NodeFailures != 0 || in.RestartsInWindow != 0 {
		s.t.Errorf("%s: a move was counted: %+v", what, in)
	}
	undo(node)
}

// empty waits until no child's newest run is on the node.
func (s *stage) empty(node string) {
	s.t.Helper()
	s.await("nothing to run on "+node, func(now map[string]history.Life) bool {
		for _, l := range now {
			if l.Node == node {
				return false
			}
		}
		return true
	})
}

// run runs the command line tool against the cluster and returns what it prints.
func (s *stage) run(args ...string) string {
	s.t.Helper()
	var addrs []string
	for _, n := range s.Names() {
		addrs = append(addrs, "http://"+s.Node(n).Admin)
	}
	cmd := exec.CommandContext(s.ctx, supnode, append(args, "--addr", strings.Join(addrs, ","))...)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("supnode %s: %v: %s", strings.Join(args, " "), err, errs.String())
	}
	return string(out)
}

// term shuts a node down gracefully and waits for a clean exit.
func (s *stage) term(node string) {
	s.t.Helper()
	s.check(s.Node(node).Term())
	status, err := s.Node(node).Wait(s.ctx)
	s.check(err)
	if status != 0 {
		s.t.Fatalf("%s exited with status %d", node, status)
	}
}

func (s *stage) member(name string) (m cluster.Member) {
	s.t.Helper()
	all, err := s.client.Members(s.ctx)
	s.check(err)
	for _, m := range all {
		if m.Name == name {
			return m
		}
	}
	s.t.Fatalf("there is no member %s", name)
	return m
}

// rebalance rebalances the children and waits for the moves.
func (s *stage) rebalance() {
	s.t.Helper()
	s.run("nodes", "rebalance")
	s.await("the children to be balanced", func(now map[string]history.Life) bool {
		on := map[string]int{}
		for _, l := range now {
			on[l.Node]++
		}
		for _, n := range s.Names() {
			if on[n] < children/3 || on[n] > children/3+1 {
				return false
			}
		}
		return true
	})
}

func (s *stage) leader() string {
	s.t.Helper()
	leader, err := s.Leader(s.ctx)
	s.check(err)
	return leader
}

func (s *stage) follower() string { return s.Others(s.leader())[0] }

func (s *stage) drain(node string) { s.run("nodes", "drain", node) }

// undrain checks the result of a drain and undoes it.
func (s *stage) undrain(node string) {
	s.t.Helper()
	if m := s.member(node); m.Status != "draining" || m.ChildCount != 0 || m.Role == "leader" {
		s.t.Errorf("drained: %+v", m)
	}
	if out := s.run("nodes", "show", node); !strings.Contains(out, "draining") {
		s.t.Errorf("%s", out)
	}
	s.run("nodes", "undrain", node)
}

// start starts a node again.
func (s *stage) start(node string) {
	s.t.Helper()
	s.check(s.Node(node).Start())
	s.check(s.Ready(s.ctx))
}

// After a drain or SIGTERM, children move a few at a time, so that each is down for little longer
// than its own stop and start.
func TestMovesAreBatched(t *testing.T) {
	t.Parallel()
	s := open(t)
	s.fill()
	s.checkEvacuation("drain of a follower", s.follower, s.drain, s.undrain)
	s.checkEvacuation("drain of the leader", s.leader, s.drain, s.undrain)
	s.checkEvacuation("TERM of a follower", s.follower, s.term, s.start)
	s.checkEvacuation("TERM of the leader", s.leader, s.term, s.start)
}

// A rolling restart: every node gets a TERM in turn and is started again. Nothing is lost, nothing is counted.
func TestRollingRestartLosesAndCountsNothing(t *testing.T) {
	machine.SkipUnlessLong(t) // TestMovesAreBatched also restarts a follower and the leader
	t.Parallel()
	s := open(t)
	s.fill()
	for _, n := range s.Names() {
		s.term(n)
		s.empty(n)
		s.start(n)
	}
	in, err := s.client.Supervisor(s.ctx, "pool")
	s.check(err)
	if in.Status != "running" || in.ChildCount != children || in.TotalRestarts != 0 || in.NodeFailures != 0 || in.RestartsInWindow != 0 {
		t.Errorf("%+v", in)
	}
	all, err := s.client.Children(s.ctx, "pool")
	s.check(err)
	now := s.now()
	for _, c := range all {
		if c.Status != "running" || now[c.ID].Incarnation != c.Incarnation {
			t.Errorf("%+v, but its journal has incarnation %d", c, now[c.ID].Incarnation)
		}
	}
	if m := s.member("n3"); m.ChildCount != 0 {
		t.Errorf("children moved back without a rebalance: %+v", m)
	}
}
