package supervisor_test

import (
	"context"
	"testing"

	"github.com/supnode/supnode/internal/reqctx"
	"github.com/supnode/supnode/supervisor"
)

// olderCluster has one stopped supervisor, and refuses to keep its data in a start.
type olderCluster struct {
	supervisor.Cluster
	supervisor.HistoryCluster
	refusal error
	hasData *bool
	did     string
}

func (c *olderCluster) Supervisor(context.Context, supervisor.Name) (supervisor.Info, error) {
	return supervisor.Info{Status: supervisor.StatusStopped, HasData: c.hasData}, nil
}

func (c *olderCluster) StartSupervisor(ctx context.Context, s supervisor.Spec) (supervisor.Name, error) {
	if reqctx.KeepData(ctx) {
		return "", c.refusal
	}
	c.did += "start"
	return s.Name, nil
}

func (c *olderCluster) ResumeSupervisor(context.Context, supervisor.Name) error {
	c.did += "resume"
	return nil
}

func TestEnsureResumesInAnOlderCluster(t *testing.T) {
	for _, refusal := range []error{
		&supervisor.Problem{Code: supervisor.CodeOlderNodes},
		supervisor.InvalidSpec([]supervisor.FieldError{{Location: "query.keep_data"}}),
	} {
		for hasData, want := range map[*bool]string{nil: "resume", new(true): "resume", new(false): "start"} {
			c := &olderCluster{refusal: refusal, hasData: hasData}
			if _, err := supervisor.Ensure(t.Context(), c, supervisor.Options{Name: "app"}); err != nil || c.did != want {
				t.Errorf("after %v, Ensure did %q and returned %v, want %q", refusal, c.did, err, want)
			}
		}
	}
}
