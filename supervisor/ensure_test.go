package supervisor

import (
	"context"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/reqctx"
)

// olderCluster has one stopped supervisor, and refuses to keep its data in a start.
type olderCluster struct {
	Cluster
	historyCluster
	refusal error
	hasData *bool
	did     string
}

func (c *olderCluster) Supervisor(context.Context, Name) (Info, error) {
	return Info{Status: StatusStopped, HasData: c.hasData}, nil
}

func (c *olderCluster) StartSupervisor(ctx context.Context, s Spec) (Name, error) {
	if reqctx.KeepData(ctx) {
		return "", c.refusal
	}
	c.did += "start"
	return s.Name, nil
}

func (c *olderCluster) ResumeSupervisor(context.Context, Name) error {
	c.did += "resume"
	return nil
}

func TestEnsureResumesInAnOlderCluster(t *testing.T) {
	for _, refusal := range []error{
		&Problem{Code: CodeOlderNodes},
		InvalidSpec([]FieldError{{Location: "query.keep_data"}}),
	} {
		for hasData, want := range map[*bool]string{nil: "resume", new(true): "resume", new(false): "start"} {
			c := &olderCluster{refusal: refusal, hasData: hasData}
			if _, err := Ensure(t.Context(), c, Options{Name: "app"}); err != nil || c.did != want {
				t.Errorf("after %v, Ensure did %q and returned %v, want %q", refusal, c.did, err, want)
			}
		}
	}
}

// crashedCluster has one supervisor that has exceeded its restart intensity.
type crashedCluster struct {
	olderCluster
	revisions []Spec
	resumeErr error
}

func (c *crashedCluster) Supervisor(context.Context, Name) (Info, error) {
	return Info{Status: StatusStopped, Reason: ReasonMaxRestartsExceeded}, nil
}

func (c *crashedCluster) History(context.Context, Name) ([]Revision, error) {
	return []Revision{{Revision: 1}, {Revision: 2}}, nil
}

func (c *crashedCluster) Export(_ context.Context, _ Name, revision uint64) (Export, error) {
	return Export{Manifest: c.revisions[revision-1]}, nil
}

func (c *crashedCluster) ResumeSupervisor(context.Context, Name) error {
	c.did += "resume;"
	return c.resumeErr
}

func (c *crashedCluster) StartSupervisor(ctx context.Context, s Spec) (Name, error) {
	if reqctx.KeepData(ctx) {
		c.did += "keep;"
	}
	return s.Name, nil
}

func TestEnsureAfterTooManyRestarts(t *testing.T) {
	app := func(image string) Spec {
		args := Args(ExecArgs{Image: Image(image)})
		return Spec{Name: "app", Children: []ChildSpec{{ID: "a", Behavior: ExecBehavior, Args: args}}}
	}
	digest := "@sha256:" + strings.Repeat("a", 64)
	for _, test := range []struct {
		image     string
		resumeErr error
		want      string
	}{
		{"web:1", nil, "resume;"},
		{"web:2", nil, "resume;"},
		{"web:2", &InitFailedError{}, "resume;keep;"},
		{"web:3", nil, "keep;"},
	} {
		c := &crashedCluster{revisions: []Spec{app("web:1" + digest), app("web:2" + digest)}, resumeErr: test.resumeErr}
		if _, err := Ensure(t.Context(), c, app(test.image)); err != nil || c.did != test.want {
			t.Errorf("with %s, Ensure did %q and returned %v, want %q", test.image, c.did, err, test.want)
		}
	}
}

func TestEnsureRecognizesARevisionWithEarlierDefaults(t *testing.T) {
	app := func(version string) Spec {
		return Spec{Name: "app", Children: []ChildSpec{
			{ID: "db", Behavior: ExecBehavior, Args: Args(ExecArgs{Image: "db:1"})},
			{ID: "web", Count: new(2), Behavior: ExecBehavior, Args: Args(ExecArgs{Command: "/opt/web-" + version})},
		}}
	}
	exported := func(version string) Spec { // it writes out what differs from today's defaults
		s := app(version)
		s.Intensity, s.Selector = new(DefaultIntensity), LocalFirst
		s.Children[0].Args = Args(ExecArgs{Image: "db:1", Network: NetworkHost})
		for i := range s.Children {
			s.Children[i].ShutdownTimeout = new(DefaultShutdownTimeout)
		}
		return s
	}
	for version, want := range map[string]string{"1": "resume;", "2": "resume;", "3": "keep;"} {
		c := &crashedCluster{revisions: []Spec{exported("1"), exported("2")}}
		if _, err := Ensure(t.Context(), c, app(version)); err != nil || c.did != want {
			t.Errorf("with version %s, Ensure did %q and returned %v, want %q", version, c.did, err, want)
		}
	}
}
