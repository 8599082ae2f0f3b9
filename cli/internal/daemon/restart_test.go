package daemon

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/await"
)

// The requests are literal because released nodes send them.
func TestCheckTakeover(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "n1.yaml")
	text := "node: {name: n1, data_dir: data}\ncluster: {servers: [{name: n1, addr: 127.0.0.1:7101}]}\nadmin: {listen: 127.0.0.1:8101}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	for request, want := range map[string]string{
		`"handover": 12, "guardian": 10, "fixed": {"node.name": "n1", "exec.uploads": ""}`: "",
		`"handover": 12`:                                    "",
		`"handover": 99`:                                    "running node is incompatible",
		`"handover": 11, "guardian": 11`:                    "upgrade all nodes to 0.13 first",
		`"handover": 12, "guardian": 9`:                     "restart the service instead",
		`"handover": 12, "fixed": {"node.name": "n2"}`:      `node.name has changed from "n2" to "n1"`,
		`"handover": 12, "fixed": {"exec.uploads": "/old"}`: "exec.uploads has changed",
	} {
		var out strings.Builder
		var reply takeoverReply
		err := CheckTakeover(file, cfg, "v9", strings.NewReader(`{"admin_listen": "127.0.0.1:8101", `+request+`}`), &out)
		switch {
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%s: got %v, want %q", request, err, want)
		case want == "" && (json.Unmarshal([]byte(out.String()), &reply) != nil || reply != takeoverReply{"v9", format.Version}):
			t.Errorf("%s: got %v, %q", request, err, &out)
		}
	}
}

func TestCanceledRestartRunsTheTaskAgainUnlessItHadFinished(t *testing.T) {
	t.Parallel()
	var task backgroundTask
	runs, finish := make(chan struct{}, 3), make(chan struct{})
	task.begin(t.Context(), func(ctx context.Context) error {
		runs <- struct{}{}
		select {
		case <-ctx.Done():
		case <-finish:
		}
		return ctx.Err()
	})
	task.pause(t.Context())()
	close(finish)
	<-task.done
	task.pause(t.Context())()
	task.end(await.Timeout, nil, hclog.NewNullLogger())
	if len(runs) != 2 || len(task.failed) != 0 {
		t.Errorf("the task ran %d times and failed %d times", len(runs), len(task.failed))
	}
}
