//go:build integration

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
)

const (
	poolSize     = 100 // on three nodes
	movesAtATime = 4   // commands of a node that move together (docs/operating/hosts.md)
	moveTurn     = 200 * time.Millisecond
)

// pool is a cluster with many children that keep journals.
type pool struct {
	*harness.Cluster
	journal *journal.Reader
}

func startPool(t *testing.T) *pool {
	t.Helper()
	c := harness.Start(t, harness.Config{Allow: []string{journalingChild(t)}, ShutdownTimeout: 20 * time.Second})
	c.Must(os.Mkdir(c.Path("journals"), 0o755))
	return &pool{c, journal.NewReader(c.Path("journals"))}
}

func (s *pool) leader() string { return s.AwaitLeader() }

// fill starts the pool and waits until every child has written its start record.
func (s *pool) fill() {
	s.Helper()
	var specs []any
	for i := range poolSize {
		specs = append(specs, map[string]any{"id": fmt.Sprintf("w%d", i+1), "behavior": "exec",
			"args": []any{map[string]any{"command": journalingChild(s), "args": []string{"-tick", "1h", "-dir", s.Path("journals")}}}})
	}
	// A single counted restart would stop the supervisor.
	s.Must(s.API.StartSupervisor(s.Ctx, map[string]any{"name": "pool", "selector": "round_robin", "children": specs,
		"restart_intensity": map[string]any{"max_restarts": 0, "within": "1h"}}, "fill"))
	s.awaitLives("every child to have started", func(now map[string]history.Life) bool { return len(now) == poolSize })
}

// now returns the newest journal of each child.
func (s *pool) now() map[string]history.Life {
	s.Helper()
	now, _ := s.lives()
	return now
}

func (s *pool) lives() (newest map[string]history.Life, all []history.Life) {
	s.Helper()
	all, err := s.journal.Lives()
	s.Must(err)
	newest = map[string]history.Life{}
	for _, l := range all {
		if l.Start != 0 && l.Incarnation > newest[l.Child].Incarnation {
			newest[l.Child] = l
		}
	}
	return newest, all
}

func (s *pool) awaitLives(what string, ok func(map[string]history.Life) bool) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Ctx, time.Minute)
	defer cancel()
	s.Must(cluster.Until(ctx, what, func(context.Context) error {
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
func (s *pool) replaced(before map[string]history.Life, node string) (moved int, missing time.Duration) {
	s.Helper()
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
			s.Errorf("%s should be unaffected but has started %d times since", id, count[id])
		case was.Node != node:
		case count[id] != 2 || last.Stop == "":
			s.Errorf("%s has started %d times and exited with %q", id, count[id], last.Stop)
		default:
			gaps = append(gaps, now[id].Start.Sub(last.Last()))
		}
	}
	if len(gaps) == 0 {
		s.Fatalf("nothing ran on %s", node)
	}
	slices.Sort(gaps)
	return len(gaps), gaps[len(gaps)/2]
}

// peakMoves returns the peak number of concurrent moves, from the log of a node that stayed up. A
// move that outlasts its turn no longer counts, which is common on a slow machine.
func (s *pool) peakMoves(node string, after uint64) (most int) {
	s.Helper()
	log, err := store.ReadLog(filepath.Join(s.Node(node).Data, "raft"), after+1, store.MaxRead)
	s.Must(err)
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
		s.Must(err)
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
			if e.Clock-m.at < int64(moveTurn) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// newest is the index of the newest entry in a node's log.
func (s *pool) newest(node string) uint64 {
	s.Helper()
	log, err := store.ReadLog(filepath.Join(s.Node(node).Data, "raft"), 0, 1)
	s.Must(err)
	return log[0].Index
}

// checkEvacuation evacuates a node, checks that its children move in batches without counting as
// restarts, and restores the node.
func (s *pool) checkEvacuation(what string, who func() string, do, undo func(node string)) {
	s.Helper()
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
	s.Logf("%s: %d moved in %v, %d at a time, median downtime %v", what, moved, took.Round(time.Millisecond), most,
		missing.Round(time.Millisecond))
	if moved < poolSize/3 || most > movesAtATime {
		s.Errorf("%s: %d were handed over, %d at a time", what, moved, most)
	}
	in, err := s.API.Supervisor(s.Ctx, "pool")
	s.Must(err)
	if in.Status != "running" || in.TotalRestarts != 0 || in.NodeFailures != 0 || in.RestartsInWindow != 0 {
		s.Errorf("%s: a move was counted: %+v", what, in)
	}
	undo(node)
}

// empty waits until no child's newest run is on the node.
func (s *pool) empty(node string) {
	s.Helper()
	s.awaitLives("nothing to run on "+node, func(now map[string]history.Life) bool {
		for _, l := range now {
			if l.Node == node {
				return false
			}
		}
		return true
	})
}

// term shuts a node down gracefully and waits for a clean exit.
func (s *pool) term(node string) {
	s.Helper()
	s.Must(s.Node(node).Term())
	status, err := s.Node(node).Wait(s.Ctx)
	s.Must(err)
	if status != 0 {
		s.Fatalf("%s exited with status %d", node, status)
	}
}

func (s *pool) member(name string) (m cluster.Member) {
	s.Helper()
	all, err := s.API.Members(s.Ctx)
	s.Must(err)
	for _, m := range all {
		if m.Name == name {
			return m
		}
	}
	s.Fatalf("there is no member %s", name)
	return m
}

// rebalance rebalances the children and waits for the moves.
func (s *pool) rebalance() {
	s.Helper()
	s.CLI("nodes", "rebalance")
	s.awaitLives("the children to be balanced", func(now map[string]history.Life) bool {
		on := map[string]int{}
		for _, l := range now {
			on[l.Node]++
		}
		for _, n := range s.Names() {
			if on[n] < poolSize/3 || on[n] > poolSize/3+1 {
				return false
			}
		}
		return true
	})
}

func (s *pool) follower() string { return s.Others(s.leader())[0] }

func (s *pool) drain(node string) { s.CLI("nodes", "drain", node) }

// undrain checks the result of a drain and undoes it.
func (s *pool) undrain(node string) {
	s.Helper()
	s.AwaitLeader(node) // the transfer does not depend on the moves, and may have to wait for the disks
	if m := s.member(node); m.Status != "draining" || m.ChildCount != 0 || m.Role == "leader" {
		s.Errorf("drained: %+v", m)
	}
	if out := s.CLI("nodes", "show", node); !strings.Contains(out, "draining") {
		s.Errorf("%s", out)
	}
	s.CLI("nodes", "undrain", node)
}

// start starts a node again.
func (s *pool) start(node string) {
	s.Helper()
	s.Must(s.Node(node).Start())
	s.AwaitReady()
}

// After a drain or SIGTERM, children move a few at a time, so that each is down for little longer
// than its own stop and start.
func TestMovesAreBatched(t *testing.T) {
	t.Parallel()
	s := startPool(t)
	s.fill()
	s.checkEvacuation("drain of a follower", s.follower, s.drain, s.undrain)
	s.checkEvacuation("drain of the leader", s.leader, s.drain, s.undrain)
	s.checkEvacuation("TERM of a follower", s.follower, s.term, s.start)
	s.checkEvacuation("TERM of the leader", s.leader, s.term, s.start)
}

// A rolling restart: every node gets a TERM in turn and is started again. Nothing is lost, nothing is counted.
func TestRollingRestartLosesAndCountsNothing(t *testing.T) {
	t.Parallel()
	s := startPool(t)
	s.fill()
	for _, n := range s.Names() {
		s.term(n)
		s.empty(n)
		s.start(n)
	}
	in, err := s.API.Supervisor(s.Ctx, "pool")
	s.Must(err)
	if in.Status != "running" || in.ChildCount != poolSize || in.TotalRestarts != 0 || in.NodeFailures != 0 || in.RestartsInWindow != 0 {
		t.Errorf("%+v", in)
	}
	s.CLI("wait", "pool") // a child writes its journal before the cluster knows that it runs
	all, err := s.API.Children(s.Ctx, "pool")
	s.Must(err)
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
