//go:build integration

package upgrade

import "github.com/supnode/supnode/test/harness"

// audit uses a feature of format 10: a Go behavior with a schedule. An account never returns by itself, so its
// run times out.
const audit = `name: audit
children:
  - id: yearly
    behavior: account
    schedule: {cron: "0 3 1 1 *", timeout: 1s}
`

func writeScheduledBehavior(c *harness.Cluster, shell *harness.Shell) {
	shell.CLI("apply", "--watch", "0", c.Write("audit.yaml", audit))
	shell.Refuses("supnode schedules run audit/yearly --wait", "timed")
}

func checkScheduledBehavior(shell *harness.Shell) {
	shell.Helper()
	shell.Run("supnode sup export audit", "behavior: account", "0 3 1 1 *")
	shell.Run("supnode schedules history audit/yearly", "timed")
}
