//go:build integration

package e2e

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/process"
)

func TestNodeThatExitsAbortsItsTest(t *testing.T) {
	t.Parallel()
	harness.Supnode(t) // a failed build must not count as the expected failure
	expect.Failure(t, func(t testing.TB) {
		c := harness.Start(t, harness.Config{Nodes: 1})
		pid, _ := c.Node("n1").PID()
		c.Await(fmt.Sprintf("kill -KILL %d; sleep 1000", pid))
	}, "n1 exited by itself (signal: killed)", "registered: node=n1", "aborted while waiting")
}

func TestProcessThatExitsAbortsItsTest(t *testing.T) {
	t.Parallel()
	expect.Failure(t, func(t testing.TB) {
		p := process.Start(t, exec.Command("sh", "-c", "trap 'echo no space left; exit 70' USR1; echo ready; while sleep 0.1; do :; done"))
		p.MustKeepRunning()
		p.Says("ready")
		p.Signal(syscall.SIGUSR1)
		await.True(t, "an answer", func() bool { return false })
	}, "exited by itself (exit status 70)", "ready\nno space left", "aborted while waiting")
}
