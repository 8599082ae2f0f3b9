//go:build integration

package upgrade

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

func TestSpecsOfVersion5KeepTheirMeaning(t *testing.T) {
	t.Parallel()
	routes := "routes: {http: '" + machine.Addr() + "', https: '" + machine.Addr() + "'}"
	c := harness.New(t, harness.Config{Nodes: 1, Volumes: true, Secrets: true, Settings: routes})
	c.Unpack("testdata/specs.v5.tar.gz", "n1")
	c.StartNodes("n1")

	c.Run("supnode sup export shop", "shutdown_timeout: 5s", "init_timeout: 30s")
	c.Refuses("supnode cluster upgrade", "URL of shop/web", "--expand-secrets")
	c.Run("supnode cluster upgrade --expand-secrets", "shop/web has a route and a volume")
	c.Run("supnode children show shop web", "old defaults")
	if export := c.Run("supnode sup export shop"); strings.Contains(export, "_timeout") {
		t.Error("the export has timeouts that no longer apply")
	}
}
