package supervisor

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/supnode/supnode/internal/api/notice"
)

// newAgent is a node that the cluster does not list yet.
type newAgent struct {
	olderCluster
	notice.Holder
}

func (*newAgent) Nodes(context.Context) ([]NodeInfo, error) {
	return []NodeInfo{{Name: "server"}}, nil
}

func TestEnsureKnowsTheBehaviorsOfAnAgentThatHasNotRegistered(t *testing.T) {
	for behavior, want := range map[string]int{"billing": 0, "biling": 1} {
		warnings := 0
		agent := &newAgent{Holder: notice.NewHolder(func(string, ...any) { warnings++ })}
		notice.Of(agent).CheckArgs = func(name string, _ []json.RawMessage) (bool, error) { return name == "billing", nil }
		child := ChildSpec{ID: "invoices", Behavior: behavior, Schedule: &Schedule{Cron: "@daily"}}
		_, err := Ensure(t.Context(), agent, Options{Name: "app", Children: []ChildSpec{child}})
		if err != nil || warnings != want {
			t.Errorf("%s: Ensure logged %d warnings and returned %v, want %d warnings", behavior, warnings, err, want)
		}
	}
}
