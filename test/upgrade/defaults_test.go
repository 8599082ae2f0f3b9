//go:build integration

package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

func TestSpecsOfVersion5KeepTheirMeaning(t *testing.T) {
	t.Parallel()
	old, now, installed := buildReleased(t, cluster.Releases[4]), harness.Supnode(t), filepath.Join(t.TempDir(), "supnode")
	expect.NoError(t, os.Symlink(old, installed))
	routes := "routes: {http: '" + machine.Addr() + "', https: '" + machine.Addr() + "'}"
	c := harness.Start(t, harness.Config{Nodes: 1, Binary: installed, Volumes: true, Settings: routes})
	c.Write("shop.yaml", `{name: shop, children: [{id: web, command: /bin/sleep, args: ["1000"], volumes: [uploads],
  route: {hosts: [shop.test], tls: "off"}, secrets: {PW: db}, env: {URL: "db://app:${PW}@db"}}]}`)
	c.Run("echo password | supnode secrets put db; supnode apply shop.yaml")
	expect.NoError(t, os.Remove(installed))
	expect.NoError(t, os.Symlink(now, installed))
	c.Run("supnode nodes restart --all")

	c.Run("supnode sup export shop", "shutdown_timeout: 5s", "init_timeout: 30s")
	c.Refuses("supnode cluster upgrade", "URL of shop/web", "--expand-secrets")
	c.Run("supnode cluster upgrade --expand-secrets", "shop/web has a route and a volume")
	c.Run("supnode children show shop web", "old defaults")
	if export := c.Run("supnode sup export shop"); strings.Contains(export, "_timeout") {
		t.Error("the export has timeouts that no longer apply")
	}
}
