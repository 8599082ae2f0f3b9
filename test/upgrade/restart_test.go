package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/inplace"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// This version takes over the commands and the guardians of a release, and can restart again after
// the upgrade is finalized.
func TestUpgradeInPlaceKeepsCommands(t *testing.T) { eachRelease(t, testUpgradeInPlace) }

func testUpgradeInPlace(t *testing.T, r cluster.Release) {
	if r.Format < inplace.OldestVersion {
		t.Skip("this release cannot restart in place")
	}
	old, now, installed := buildReleased(t, r), machine.Program(t, "cmd/supnode"), filepath.Join(t.TempDir(), "supnode")
	check(t, os.Symlink(old, installed))
	ctx := deadline(t)
	c := startServers(ctx, t, installed)
	client, n1 := c.Client(), c.Node("n1")
	defer client.Close()
	check(t, client.StartSupervisor(ctx, map[string]any{"name": "app", "children": []any{sleeper("a"), sleeper("b"), sleeper("c")}}, "app"))
	before, err := client.Children(ctx, "app")
	check(t, err)

	check(t, os.Remove(installed))
	check(t, os.Symlink(now, installed))
	run(ctx, t, n1, "nodes", "restart", "--all")
	run(ctx, t, n1, "cluster", "upgrade")
	run(ctx, t, n1, "nodes", "restart", "--all")

	after, err := client.Children(ctx, "app")
	check(t, err)
	if !slices.EqualFunc(before, after, func(a, b cluster.Child) bool { return a.Incarnation == b.Incarnation && b.Status == "running" }) {
		t.Errorf("the commands were %+v and are %+v", before, after)
	}
	run(ctx, t, n1, "children", "restart", "app/a") // the release's guardian starts it
	run(ctx, t, n1, "wait", "app")
}
