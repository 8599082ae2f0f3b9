//go:build integration

package upgrade

import "github.com/supnode/supnode/test/harness"

// pool uses features of format 12: its spec leaves the defaults of a command to the cluster, and the checkpoint of a
// replica outlasts a scale.
const pool = `name: pool
children:
  - id: w
    count: 2
    command: /bin/sleep
    args: ["1000"]
`

func writeLastingState(c *harness.Cluster, shell *harness.Shell) {
	shell.CLI("apply", "--watch", "0", c.Write("pool.yaml", pool))
	shell.CLI("children", "checkpoint", "put", "pool/w.2", c.Write("position", "line 7"))
	shell.CLI("scale", "--watch", "0", "pool/w", "1")
}

func checkLastingState(shell *harness.Shell) {
	shell.Helper()
	shell.CLI("scale", "--watch", "0", "pool/w", "2")
	shell.Run("supnode children checkpoint get pool/w.2", "line 7")
	shell.CLI("scale", "--watch", "0", "pool/w", "1")
}
