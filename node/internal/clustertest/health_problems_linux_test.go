package clustertest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func TestFillingDiskOfAnotherNodeIsAProblem(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	machine.MountTmpfs(t, disk, "size=16m")
	c := newCluster(t, 1, 1, func(cfg *node.Config) {
		if cfg.Name == "a1" {
			cfg.DataDir = filepath.Join(disk, "data")
		}
	})
	c.start("n1", "a1")
	c.ready()
	for _, step := range []struct {
		kib            int
		kind, severity string
	}{{15000, "disk_low", "warning"}, {16200, "disk_full", "critical"}} {
		if err := os.WriteFile(filepath.Join(disk, "other"), make([]byte, step.kib<<10), 0o600); err != nil {
			t.Fatal(err)
		}
		await.Nil(t, "the problem "+step.kind, func() error { // a1 has only a second to answer
			problems, err := c.nodes["n1"].Problems(t.Context())
			if err != nil || len(problems) == 0 || problems[0].Node != "a1" || problems[0].Kind != step.kind || problems[0].Severity != step.severity {
				return fmt.Errorf("got %+v, %v", problems, err)
			}
			return nil
		})
		if n := problemCount(t, c.nodes["a1"], step.kind); n != 1 {
			t.Errorf("the metric counts %v of %s", n, step.kind)
		}
	}
}
