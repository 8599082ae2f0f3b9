//go:build integration

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// This version takes over the commands and the guardians of the last release, and can restart again after
// the upgrade is finalized.
func TestUpgradeInPlaceKeepsCommands(t *testing.T) {
	t.Parallel()
	old, now, installed := buildReleased(t), machine.Program(t, "cmd/supnode"), filepath.Join(t.TempDir(), "supnode")
	expect.NoError(t, os.Symlink(old, installed))
	ctx := deadline(t)
	c := harness.Start(t, harness.Config{Binary: installed})
	client := c.Client()
	defer client.Close()
	expect.NoError(t, client.StartSupervisor(ctx, map[string]any{"name": "app", "children": []any{sleeper("a"), sleeper("b"), sleeper("c")}}, "app"))
	before, err := client.Children(ctx, "app")
	expect.NoError(t, err)

	awaitDirectRoutes(c)
	expect.NoError(t, os.Remove(installed))
	expect.NoError(t, os.Symlink(now, installed))
	c.Via("n1").CLI("nodes", "restart", "--all")
	c.Via("n1").CLI("cluster", "upgrade")
	c.Via("n1").CLI("nodes", "restart", "--all")

	after, err := client.Children(ctx, "app")
	expect.NoError(t, err)
	if !slices.EqualFunc(before, after, func(a, b cluster.Child) bool { return a.Incarnation == b.Incarnation && b.Status == "running" }) {
		t.Errorf("the commands were %+v and are %+v", before, after)
	}
	c.Via("n1").CLI("children", "restart", "app/a") // the release's guardian starts it
	c.Via("n1").CLI("wait", "app")
}
