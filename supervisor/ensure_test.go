package supervisor_test

import (
	"context"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/reqctx"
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

// crashedCluster has one supervisor that has exceeded its restart intensity.
type crashedCluster struct {
	olderCluster
	revisions []supervisor.Spec
	resumeErr error
}

func (c *crashedCluster) Supervisor(context.Context, supervisor.Name) (supervisor.Info, error) {
	return supervisor.Info{Status: supervisor.StatusStopped, Reason: supervisor.ReasonMaxRestartsExceeded}, nil
}

func (c *crashedCluster) History(context.Context, supervisor.Name) ([]supervisor.Revision, error) {
	return []supervisor.Revision{{Revision: 1}, {Revision: 2}}, nil
}

func (c *crashedCluster) Export(_ context.Context, _ supervisor.Name, revision uint64) (supervisor.Export, error) {
	return supervisor.Export{Manifest: c.revisions[revision-1]}, nil
}

func (c *crashedCluster) ResumeSupervisor(context.Context, supervisor.Name) error {
	c.did += "resume;"
	return c.resumeErr
}

func (c *crashedCluster) StartSupervisor(ctx context.Context, s supervisor.Spec) (supervisor.Name, error) {
	if reqctx.KeepData(ctx) {
		c.did += "keep;"
	}
	return s.Name, nil
}

func TestEnsureAfterTooManyRestarts(t *testing.T) {
	app := func(image string) supervisor.Spec {
		args := supervisor.Args(supervisor.ExecArgs{Image: supervisor.Image(image)})
		return supervisor.Spec{Name: "app", Children: []supervisor.ChildSpec{{ID: "a", Behavior: supervisor.ExecBehavior, Args: args}}}
	}
	digest := "@sha256:" + strings.Repeat("a", 64)
	for _, test := range []struct {
		image     string
		resumeErr error
		want      string
	}{
		{"web:1", nil, "resume;"},
		{"web:2", nil, "resume;"},
		{"web:2", &supervisor.InitFailedError{}, "resume;keep;"},
		{"web:3", nil, "keep;"},
	} {
		c := &crashedCluster{revisions: []supervisor.Spec{app("web:1" + digest), app("web:2" + digest)}, resumeErr: test.resumeErr}
		if _, err := supervisor.Ensure(t.Context(), c, app(test.image)); err != nil || c.did != test.want {
			t.Errorf("with %s, Ensure did %q and returned %v, want %q", test.image, c.did, err, test.want)
		}
	}
}
