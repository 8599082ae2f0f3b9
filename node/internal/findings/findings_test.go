package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// expectOne checks that there is one problem that contains want, or none if want is empty.
func expectOne(t *testing.T, found []service.Problem, want string) {
	t.Helper()
	if len(found) != min(1, len(want)) || !strings.Contains(fmt.Sprint(found), want) {
		t.Errorf("got %v, want %q", found, want)
	}
}

func TestJobProblems(t *testing.T) {
	for want, s := range map[string]sup.ScheduleInfo{
		"":                       {Status: sup.StatusBackoff, Waiting: "it will be retried"},
		"job_failed":             {Failure: "failed", Overdue: 1},
		"job_overdue":            {Overdue: 1},
		"job_blocked":            {Blocked: "the clocks differ", Overdue: 1},
		"job_failed job_waiting": {Failure: "lost", Status: sup.StatusPending, Overdue: 1},
	} {
		s.Supervisor, s.Child = "billing", "invoices"
		var kinds []string
		for kind, found := range jobProblems([]sup.ScheduleInfo{s}) {
			kinds = append(kinds, kind.Name)
			expectOne(t, found, "job billing/invoices: ")
		}
		slices.Sort(kinds)
		if strings.Join(kinds, " ") != want {
			t.Errorf("got %v, want %s", kinds, want)
		}
	}
}

func TestUnavailableServers(t *testing.T) {
	now := time.Now()
	earlier := now.Add(-lagGrace)
	for _, c := range []struct {
		server sup.ServerInfo
		status fsm.NodeStatus
		want   string
	}{
		{sup.ServerInfo{Up: true, Since: earlier}, fsm.MemberDraining, ""},
		{sup.ServerInfo{Why: "not probed yet"}, fsm.MemberUp, ""},
		{sup.ServerInfo{Since: now}, fsm.MemberUp, ""},
		{sup.ServerInfo{Since: earlier}, fsm.MemberDown, ""},
		{sup.ServerInfo{Since: now}, fsm.MemberLeft, "has left"},
		{sup.ServerInfo{Since: earlier, Why: "its log is behind"}, fsm.MemberUp, "its log is behind"},
		{sup.ServerInfo{Up: true, Since: earlier, Role: "joining", Why: "it lacks a key"}, fsm.MemberUp, "cannot vote yet: it lacks a key"},
	} {
		node := func(sup.NodeName) *fsm.Node { return &fsm.Node{Status: c.status} }
		expectOne(t, unavailableServers([]sup.ServerInfo{c.server}, node, now), c.want)
	}
}

func TestMemoryShortages(t *testing.T) {
	for _, c := range []struct {
		want  string
		nodes []reservation
	}{
		{"", []reservation{{"n1", true, 2, 4}, {"n2", true, 2, 4}}},
		{"", []reservation{{"alone", true, 2, 4}}},
		{"the cluster cannot absorb the loss of n2", []reservation{{"n1", true, 2, 4}, {"n2", true, 3, 8}}},
		{"the cluster cannot absorb the loss of n1", []reservation{{"n1", true, 3, 4}, {"n2", true, 2, 4}, {"n3", false, 0, 4}}},
		{"n1: it is overcommitted", []reservation{{"n1", true, 5, 4}, {"n2", true, 0, 8}, {"n3", true, 0, 8}}},
	} {
		expectOne(t, memoryShortages(c.nodes), c.want)
	}
}

func TestRolloutIsAProblemOnlyIfItNeedsAnOperator(t *testing.T) {
	for _, c := range []struct {
		rollout        sup.RolloutInfo
		mixed, problem bool
	}{
		{sup.RolloutInfo{Status: sup.RolloutRunning}, true, false},
		{sup.RolloutInfo{Status: sup.RolloutFailed}, false, false},
		{sup.RolloutInfo{Status: sup.RolloutRunning, Waiting: "n2 is down"}, false, true},
		{sup.RolloutInfo{Status: sup.RolloutCancelled}, true, true},
	} {
		if got := describeRollout(sup.Info{Name: "shop", Rollout: &c.rollout, MixedVersions: c.mixed}); (got != "") != c.problem {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSlowStartIsAProblemWithoutItsProbe(t *testing.T) {
	s, web := fsm.New(), sup.Key{Supervisor: "shop", Child: "web"}
	do := func(commands ...fsm.Command) { s.Apply(s.Index()+1, fsm.Entry{Commands: commands}) }
	spec := sup.Spec{Name: "shop", Children: []sup.ChildSpec{{ID: "web", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "run"})}}}
	do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version, Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}}},
		fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}},
		fsm.Command{Register: &fsm.Register{Node: "n1", ID: "id", Addr: "127.0.0.1:7101", Level: format.Version, Behaviors: []string{"exec"}}},
		fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec.WithDefaults()}})
	s.Apply(s.Index()+1, fsm.Entry{Placements: []fsm.Placement{{Key: web, Node: "n1", Session: s.Node("n1").Session}}})
	expectOne(t, slowStarts(s), "")

	progress := &fsm.StartProgress{Elapsed: 30e9, Left: 10e9, Port: 80, LastProbe: "private"}
	do(fsm.Command{Report: &fsm.Report{Key: web, Inc: s.Child(web).Inc, Kind: fsm.ReportReadiness, Seq: 1, Start: progress}})
	expectOne(t, slowStarts(s), "shop/web is still starting after 30s, with at most 10s left: "+
		"waiting for it to listen on port 80; to end it, run `supnode stop shop`")

	do(fsm.Command{Report: &fsm.Report{Key: web, Inc: s.Child(web).Inc, Kind: fsm.ReportRunning}})
	expectOne(t, slowStarts(s), "")
}
