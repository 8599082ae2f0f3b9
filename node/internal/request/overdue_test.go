package request

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// stoppingPool returns a state in which five children stop together, the command that waits for them,
// and a function that reports the end of a child.
func stoppingPool() (*fsm.State, fsm.Command, func(child int)) {
	s := fsm.New()
	apply := func(e fsm.Entry) fsm.Applied { return s.Apply(s.Index()+1, e) }
	apply(fsm.Entry{Commands: []fsm.Command{{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}}}})
	session := apply(fsm.Entry{Commands: []fsm.Command{{Register: &fsm.Register{Node: "n1", ID: "1", Addr: "127.0.0.1:7101", Behaviors: []string{"worker"}, Level: format.Version}}}}).Results[0].Session
	spec := sup.Spec{Name: "pool", StopOrder: sup.StopTogether}
	start := fsm.Entry{}
	for i := range 5 {
		id := sup.ChildID(fmt.Sprint("w", i))
		spec.Children = append(spec.Children, sup.ChildSpec{ID: id, Behavior: "worker"})
		start.Placements = append(start.Placements, fsm.Placement{Key: sup.Key{Supervisor: "pool", Child: id}, Node: "n1", Session: session})
	}
	start.Commands = []fsm.Command{{StartSupervisor: &fsm.StartSupervisor{Spec: spec.WithDefaults()}}}
	apply(start)
	report := func(child int, kind fsm.ReportKind) {
		k := start.Placements[child].Key
		apply(fsm.Entry{Commands: []fsm.Command{{Report: &fsm.Report{Key: k, Inc: s.Child(k).Inc, Kind: kind}}}})
	}
	for i := range 5 {
		report(i, fsm.ReportRunning)
	}
	stop := fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "pool"}}
	apply(fsm.Entry{Commands: []fsm.Command{stop}})
	return s, stop, func(child int) { report(child, fsm.ReportEnded) }
}

// Many children that stop together may take long on a busy machine. A child counts as hanging only
// once no others are exiting.
func TestSlowBulkStopIsNotOverdue(t *testing.T) {
	t.Parallel()
	s, stop, end := stoppingPool()
	var detector HangDetector
	now, limit := time.Now(), overdueAfter+sup.DefaultShutdownTimeout.Std()
	for i := range 4 { // the awaited child exits last
		if p := detector.Overdue(s, stop, now); p != nil {
			t.Fatalf("after %d ends: %+v", i, p)
		}
		now = now.Add(limit - time.Millisecond)
		end(4 - i)
	}
	detector.Overdue(s, stop, now)
	if p := detector.Overdue(s, stop, now.Add(limit-time.Millisecond)); p != nil {
		t.Errorf("too early: %+v", p)
	}
	if p := detector.Overdue(s, stop, now.Add(limit)); p == nil || p.Code != sup.CodeStopPending || p.Child != "w0" ||
		!strings.Contains(p.Detail, "within "+limit.String()) {
		t.Errorf("after exits stopped: %+v", p)
	}
}

// A waiting command advises --now. It must not fail when the user takes a while to follow that advice.
func TestKillRestartsTheOverdueLimit(t *testing.T) {
	t.Parallel()
	s, stop, _ := stoppingPool()
	var detector HangDetector
	now := time.Now()
	detector.Overdue(s, stop, now)

	kill := fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "pool", Now: true}}
	s.Apply(s.Index()+1, fsm.Entry{Commands: []fsm.Command{kill}})
	now = now.Add(overdueAfter)
	if p := detector.Overdue(s, stop, now); p != nil {
		t.Errorf("at the time of the kill: %+v", p)
	}
	if p := detector.Overdue(s, stop, now.Add(overdueAfter)); p == nil || p.Code != sup.CodeStopPending {
		t.Errorf("%s after the kill: got %+v, want stop_pending", overdueAfter, p)
	}
}

// A deploy must not fail because Podman waits for another app's pull before it removes a container.
func TestLongestStop(t *testing.T) {
	t.Parallel()
	command, container := sup.Args(sup.ExecArgs{Command: "/bin/web"}), sup.Args(sup.ExecArgs{Image: "web:1"})
	route := &sup.Route{Hosts: []string{"shop.test"}}
	for name, c := range map[string]struct {
		spec sup.ChildSpec
		want time.Duration
	}{
		"actor":            {sup.ChildSpec{Behavior: "worker", Args: container}, 5 * time.Second},
		"command":          {sup.ChildSpec{Behavior: sup.ExecBehavior, Args: command}, 30 * time.Second},
		"routed command":   {sup.ChildSpec{Behavior: sup.ExecBehavior, Args: command, Route: route}, 40 * time.Second},
		"container":        {sup.ChildSpec{Behavior: sup.ExecBehavior, Args: container}, 5*time.Minute + 30*time.Second},
		"routed container": {sup.ChildSpec{Behavior: sup.ExecBehavior, Args: container, Route: route}, 5*time.Minute + 40*time.Second},
	} {
		spec := sup.Spec{Children: []sup.ChildSpec{c.spec}}.WithDefaults().Children[0]
		if got := longestStop(&fsm.Child{Spec: &spec}); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
