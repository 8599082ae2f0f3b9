package supervisor_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/internal/api/notice"
	"github.com/supnode/supnode/supervisor"
)

// newAgent is a node that the cluster does not list yet.
type newAgent struct {
	olderCluster
	notice.Holder
}

func (*newAgent) Nodes(context.Context) ([]supervisor.NodeInfo, error) {
	return []supervisor.NodeInfo{{Name: "server"}}, nil
}

func TestEnsureKnowsTheBehaviorsOfAnAgentThatHasNotRegistered(t *testing.T) {
	for behavior, want := range map[string]int{"billing": 0, "biling": 1} {
		warnings := 0
		agent := &newAgent{Holder: notice.NewHolder(func(string, ...any) { warnings++ })}
		notice.Of(agent).CheckArgs = func(name string, _ []json.RawMessage) (bool, error) { return name == "billing", nil }
		child := supervisor.ChildSpec{ID: "invoices", Behavior: behavior, Schedule: &supervisor.Schedule{Cron: "@daily"}}
		_, err := supervisor.Ensure(t.Context(), agent, supervisor.Options{Name: "app", Children: []supervisor.ChildSpec{child}})
		if err != nil || warnings != want {
			t.Errorf("%s: Ensure logged %d warnings and returned %v, want %d warnings", behavior, warnings, err, want)
		}
	}
}
