//go:build integration

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/harness"
)

func startForDefaults(t *testing.T) *harness.Cluster {
	t.Parallel()
	return harness.Start(t, harness.Config{Nodes: 1, Timing: harness.Lease(2*time.Second, time.Minute), Settings: `exec: {cgroup: "off"}`})
}

func TestDryRunRefusesLimitsThatNoNodeCanEnforce(t *testing.T) {
	c := startForDefaults(t)
	c.Write("shop.yaml", "name: shop\nchildren: [{id: web, command: /bin/sleep, args: [1000], limits: {memory: 64MiB}}]")
	c.Refuses("supnode apply --dry-run shop.yaml", "cannot enforce limits")
}

func TestOutputThatIsNotMeantForTheLogStaysOutOfIt(t *testing.T) {
	c := startForDefaults(t)
	c.CLI("apply", "--watch", "0", c.Write("shop.yaml", `name: shop
children:
  - {id: db, command: /bin/sh, args: [-c, "echo customers; exec sleep 1000"], log: none}
  - {id: web, command: /bin/sh, args: [-c, "echo started; exec sleep 1000"]}`))
	c.Run(`supnode run --from shop/web -- /bin/sh -c 'printf "custom%s\n" ers' < /dev/null`, "customers")
	logs := "find . -name '*.log' -path '*/logs/*' -exec cat {} +"
	c.Await(logs + " | grep started")
	if stored := c.Run(logs); strings.Contains(stored, "customers") {
		t.Errorf("the logs hold %q, want only the output of web", stored)
	}
}
