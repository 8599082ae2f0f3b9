//go:build integration

package upgrade

import (
	"fmt"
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

	// The current command leaves out the origin of a manifest for as long as the cluster cannot record it.
	c.Via("n1").Run("git init -q site; cd site; git remote add origin git@git.test:site; echo 'name: site' > site.yaml; git add .")
	apply := func(node string) { c.Via(node).Run(fmt.Sprintf("%q apply --watch 0 site/site.yaml", now)) }
	apply("n1")

	awaitDirectRoutes(c)
	expect.NoError(t, os.Remove(installed))
	expect.NoError(t, os.Symlink(now, installed))
	c.Via("n1").CLI("nodes", "restart", "--all")
	apply("n1")
	apply("n2")
	c.Via("n1").CLI("cluster", "upgrade")
	apply("n1")
	c.Via("n1").Run("supnode show site", "git.test/site")
	c.Via("n1").CLI("nodes", "restart", "--all")

	after, err := client.Children(ctx, "app")
	expect.NoError(t, err)
	if !slices.EqualFunc(before, after, func(a, b cluster.Child) bool { return a.Incarnation == b.Incarnation && b.Status == "running" }) {
		t.Errorf("the commands were %+v and are %+v", before, after)
	}
	c.Via("n1").CLI("children", "restart", "app/a") // the release's guardian starts it
	c.Via("n1").CLI("wait", "app")
}
