package bundles

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// fixedCluster has a state that never changes.
type fixedCluster struct {
	service.Server
	state *fsm.State
}

func (c fixedCluster) View(read func(*fsm.State)) { read(c.state) }

func (fixedCluster) Propose(context.Context, service.Proposal) (bool, error) {
	return false, errors.New("refused")
}

func TestFailedCollectionIsAProblem(t *testing.T) {
	state := fsm.New()
	state.Apply(1, fsm.Entry{Commands: []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}, Version: format.Version}},
		{ListBundle: &fsm.ListBundle{Digest: sup.Digest(sup.DigestPrefix + strings.Repeat("1", 64)), Size: 1, Entries: 1}},
	}})
	state.Apply(2, fsm.Entry{Clock: int64(time.Hour)})
	synctest.Test(t, func(t *testing.T) {
		var tasks health.Tasks
		s := &Service{grace: time.Minute, log: hclog.NewNullLogger()}
		go s.Leader(fixedCluster{state: state}).collectUnused(health.WithTasks(t.Context(), &tasks))
		time.Sleep(s.grace)
		if found := tasks.Problems(time.Now()); len(found) != 1 {
			t.Errorf("got %v", found)
		}
	})
}

func TestPlanListsSourcesOnlyForNodesThatMayFetch(t *testing.T) {
	d := sup.Digest(sup.DigestPrefix + strings.Repeat("1", 64))
	app := sup.ChildSpec{ID: "app", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Bundle: d, Command: "app"})}
	settings := fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 60e9, FastFailover: "off", EventHistory: 1 << 20}
	state := fsm.New()
	for i, c := range []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: settings, Version: format.Version}},
		{Register: &fsm.Register{Node: "n1", ID: "1", Voter: true, Level: format.Version}},
		{Register: &fsm.Register{Node: "runner", ID: "2", Behaviors: []string{sup.ExecBehavior}, Level: format.Version}},
		{Register: &fsm.Register{Node: "idle", ID: "3", Level: format.Version}},
		{ListBundle: &fsm.ListBundle{Digest: d, Size: 1, Entries: 1}},
		{StartSupervisor: &fsm.StartSupervisor{Spec: sup.Spec{Name: "shop", Children: []sup.ChildSpec{app}}.WithDefaults()}},
	} {
		if p := state.Apply(uint64(i+1), fsm.Entry{Commands: []fsm.Command{c}}).Results[0].Problem; p != nil {
			t.Fatalf("command %d: %v", i, p)
		}
	}
	s := &Service{reports: reports{unpacked: map[sup.NodeName][]sup.Digest{}}}
	l := s.Leader(fixedCluster{state: state})
	for name, c := range map[string]struct {
		q    PlanRequest
		want bool
	}{
		"agent that lacks the bundle":    {PlanRequest{Node: "runner"}, true},
		"agent that has the bundle":      {PlanRequest{Node: "runner", Unpacked: []sup.Digest{d}}, false},
		"agent that cannot run the user": {PlanRequest{Node: "idle"}, false},
		"server":                         {PlanRequest{Node: "n1", Server: true}, true},
		"lookup of one bundle":           {PlanRequest{Only: d}, true},
	} {
		if p, err := l.plan(t.Context(), c.q); err != nil || (len(p.Sources) > 0) != c.want {
			t.Errorf("%s: got the sources %v and %v", name, p.Sources, err)
		}
	}
}
