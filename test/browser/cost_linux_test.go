//go:build integration

package browser

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
	"golang.org/x/sys/unix"
)

// cpuOfNode returns the CPU time that the process of n1 has used.
func (c *testCluster) cpuOfNode() time.Duration {
	const schedulerClock = 2 // CPUCLOCK_SCHED
	pid, _ := c.Node("n1").PID()
	var used unix.Timespec
	c.Must(unix.ClockGettime(int32(^pid<<3|schedulerClock), &used))
	return time.Duration(used.Nano())
}

// cost returns the node's CPU time for a request. The lower quartile leaves out the node's periodic work.
func (c *testCluster) cost(request func()) time.Duration {
	const samples = 16
	var costs []time.Duration
	for range samples {
		time.Sleep(1100 * time.Millisecond) // as the page polls, so that no sample of the usage is reused
		before := c.cpuOfNode()
		request()
		costs = append(costs, c.cpuOfNode()-before)
	}
	slices.Sort(costs)
	return costs[samples/4]
}

func TestSmallAppCostsTheSameInALargeCluster(t *testing.T) {
	machine.SkipUnlessRelease(t) // it runs 3,000 processes
	c := &testCluster{harness.Start(t, harness.Config{Binary: self(t), Nodes: 1, Settings: "routes: {http: '" + machine.Addr() + "'}"})}
	server := process.Listener(t)
	_, port, _ := net.SplitHostPort(machine.Addr())
	c.ask("POST", "/v1/supervisors", `{"name": "small", "children": [
		{"id": "web", "command": `+quote(server[0])+`, "args": `+string(sup.Args(server[1:])[0])+`,
			"port": `+port+`, "route": {"hosts": ["small.test"], "tls": "off"}},
		{"id": "jobs", "supervisor": {"children": [`+command("w", works)+`]}}]}`)
	names := []string{"usage", "ps", "show"}
	measure := func() []time.Duration {
		c.Await("supnode top small", "small/jobs/w")
		return []time.Duration{
			c.cost(func() { c.Contains(c.CLI("top", "small"), "small/jobs/w") }),
			c.cost(func() { c.Contains(c.CLI("ps", "small"), "small/jobs/w") }),
			c.cost(func() { c.Contains(c.CLI("show", "small"), "small/jobs/w") }),
		}
	}
	alone := measure()
	for i := range 300 {
		c.ask("POST", "/v1/supervisors", fmt.Sprintf(`{"name": "app%d", "children": [{"id": "w", "count": 10, "command": "/bin/sleep", "args": ["3000"]}]}`, i))
	}
	for i, beside := range measure() {
		ratio := float64(beside) / float64(alone[i])
		t.Logf("%s: %s alone, %s beside 3,000 commands, ratio %.2f", names[i], alone[i], beside, ratio)
		if ratio > 2 {
			t.Errorf("%s costs %.2f times as much in the large cluster, want at most 2", names[i], ratio)
		}
	}
}
