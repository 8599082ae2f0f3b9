//go:build integration

package upgrade

import (
	"context"
	"net/http"

	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// portal uses features of format 9: a sticky route, a secret in an argument, and a start script whose
// program a stop has to kill.
const portal = `name: portal
children:
  - id: web
    count: 0
    command: /bin/sleep
    args: ["1000"]
    port: 8080
    route: {hosts: [portal.test], tls: "off", sticky: true}
  - id: cache
    command: /bin/sh
    args: [-c, 'echo "password $0"; exec sleep 1000', "${SECRET:PASSWORD}"]
    arg_secrets: {PASSWORD: db}
  - id: script
    command: /bin/sh
    args: [-c, '(trap "" TERM; echo started; exec sleep 1000) & wait']
`

// writePortal also leaves a one-off command that has outlived an apply.
func writePortal(ctx context.Context, c *harness.Cluster, shell *harness.Shell, client *cluster.Client) {
	manifest := c.Write("portal.yaml", portal)
	shell.CLI("apply", "--watch", "0", manifest)
	oneOff := sleeper("console")
	oneOff["restart"], oneOff["one_off"] = "temporary", true
	_, err := client.Do(ctx, http.MethodPost, "/v1/supervisors/portal/children", nil, oneOff, nil, "")
	c.Must(err)
	shell.CLI("apply", "--watch", "0", manifest)
	shell.Run("supnode children show portal/console -o json", `"one_off": true`, `"running"`)
	shell.Await("supnode logs portal/script", "started")
	shell.CLI("children", "stop", "portal/script")
}

func checkPortal(shell *harness.Shell) {
	shell.Helper()
	shell.Run("supnode sup export portal", "sticky: true")
	shell.Await("supnode logs portal/cache", "password hunter2")
	shell.Run("supnode children show portal/script -o json", `"leftovers"`)
}
