//go:build integration

package upgrade

import (
	"fmt"
	"testing"
	"time"

	"github.com/supnode/supnode/client"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// n1 is a server of 0.9, and n2 an agent with the functions of examples/jobs. The CLI stays that of 0.9.
func TestFunctionsAcrossTheUpgrade(t *testing.T) {
	t.Parallel()
	released, program := buildReleased(t, cluster.Releases[8]), machine.Program(t, "examples/jobs")
	c := harness.New(t, harness.Config{Binary: released, Nodes: 2, Servers: 1,
		Timing: harness.Lease(500*time.Millisecond, 10*time.Second), Settings: "exec: null"})
	jobs := c.Write("jobs", fmt.Sprintf("#!/bin/sh\nJOBS_DIR=%q exec %q \"$@\"\n", c.Path("store"), program))
	c.Node("n2").Binary = jobs
	c.StartNodes("n1", "n2")
	api, err := client.New(client.Config{Addrs: []string{c.Node("n2").Admin}})
	c.Must(err)
	defer api.Close()

	// Ensure must not fall back to resuming this supervisor, which has data and no schedule.
	c.Run(`echo '{name: cron, children: [{id: report, behavior: importer}]}' | supnode apply --watch 0 -`)
	c.Await("test -e store/order-1")
	c.Run("supnode stop cron")
	c.Write("cron.yaml", `{name: nightly, children: [{id: report, behavior: report, schedule: {cron: "@yearly"}},
  {id: typo, behavior: report, args: [{Typo: 1}], schedule: {at: "2999-01-01T00:00:00Z"}}]}`)
	c.Run(`echo '{name: app, children: [{id: fax, behavior: fax}]}' | supnode apply --watch 0 -`)
	wantRulesOfTheRelease := func() {
		t.Helper()
		for _, schedule := range []sup.Schedule{{Cron: "@daily"}, {At: "2999-01-01T00:00:00Z"}} {
			_, err := sup.Ensure(c.Ctx, api, sup.Options{Name: "cron", Children: []sup.ChildSpec{{ID: "report", Behavior: "importer", Schedule: &schedule}}})
			expect.Error(t, err, "children[0].schedule", "only commands can be scheduled")
		}
		c.Refuses("supnode apply --dry-run cron.yaml", "schedule")
		c.Refuses(`echo '{name: app, children: [{id: fax, behavior: fax, args: [{Typo: 1}]}]}' | supnode apply --watch 0 -`, "Typo", "reverted")
	}
	wantRulesOfTheRelease()
	c.Terminate("n1")
	c.Node("n1").Binary = jobs
	c.StartNodes("n1")
	c.AwaitReady()
	wantRulesOfTheRelease()

	c.Via("n1").Run("supnode cluster upgrade")
	c.Via("n1").Run("supnode apply cron.yaml")
	c.Run("supnode schedules run nightly/report --wait", "succeeded")
	c.Refuses("supnode schedules run nightly/typo --wait", "failed", `"Typo"`)
	c.Run("supnode schedules history nightly/report", "succeeded")
	c.Run("supnode schedules list", "nightly/report", "@yearly")
	c.Run("supnode ps nightly", "idle")
	c.Run("supnode children show nightly/typo", "at 2999")
	c.Await("supnode status", "nightly/typo", `"Typo"`)
}
