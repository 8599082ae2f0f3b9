package secrets

import (
	"context"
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

// fixedServer is a server whose state never changes.
type fixedServer struct {
	service.Server
	state *fsm.State
}

func (s fixedServer) View(read func(*fsm.State)) { read(s.state) }

// scriptedNode answers each command with the next of its results.
type scriptedNode struct {
	service.Node
	results chan error
}

func (n scriptedNode) Do(context.Context, fsm.Command, string) (fsm.Outcome, error) {
	return fsm.Outcome{}, <-n.results
}

func TestFailedExpiryIsReportedAndBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := fsm.New()
		state.Apply(1, fsm.Entry{Commands: []fsm.Command{
			{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version, Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}}},
			{PutSecret: &fsm.PutSecret{Name: "a", Owner: "app", Value: []byte("1")}},
			{PutSecret: &fsm.PutSecret{Name: "b", Owner: "app", Value: []byte("2")}},
		}})
		var tasks health.Tasks
		results := make(chan error)
		s := &Service{host: &service.Host{Node: scriptedNode{results: results}, Log: hclog.NewNullLogger()}}
		go s.expire(health.WithTasks(t.Context(), &tasks), fixedServer{state: state})
		for _, sweep := range []struct {
			results  []error
			problems int
		}{
			{[]error{&sup.Problem{Code: sup.CodeBusy}, nil}, 1},
			{[]error{nil, nil}, 0},
			{[]error{&sup.Problem{Code: sup.CodeConflict}, &sup.Problem{Code: sup.CodeSecretNotFound}}, 0},
		} {
			for _, err := range sweep.results {
				select {
				case results <- err:
				case <-time.After(secretSweepInterval + time.Second):
					t.Fatal("no secret was deleted")
				}
			}
			time.Sleep(time.Minute)
			if got := tasks.Problems(time.Now()); len(got) != sweep.problems {
				t.Errorf("after %v, the problems are %+v", sweep.results, got)
			}
		}
	})
}
