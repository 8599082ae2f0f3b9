//go:build linux

package guardian

import (
	"syscall"
	"testing"
)

func TestExitsHaveACauseWithoutOutput(t *testing.T) {
	const killed, status3 = syscall.WaitStatus(syscall.SIGKILL), syscall.WaitStatus(3 << 8)
	for want, c := range map[string]struct {
		set    func(*task)
		status syscall.WaitStatus
	}{
		"exit status 3": {func(*task) {}, status3},
		"liveness probe failed": {func(c *task) {
			c.kill.failure, c.kill.failureCause = "liveness probe failed: secret", "liveness probe failed"
		}, killed},
		"did not stop within 1s": {func(c *task) { c.kill.detail = "did not stop within 1s" }, killed},
		outOfMemory:              {func(c *task) { c.exit.limitHit = outOfMemory }, killed},
		"":                       {func(c *task) { c.kill.detail = killRequested }, killed},
	} {
		command := &task{}
		c.set(command)
		if got := command.exited(c.status, false).Cause; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestExitAtALimitKeepsItsStatus(t *testing.T) {
	for want, status := range map[int]syscall.WaitStatus{2: 2 << 8, 137: syscall.WaitStatus(syscall.SIGKILL)} {
		command := &task{exit: exitState{limitHit: "reached its limit of 3 processes"}}
		if e := command.exited(status, false); e.ExitStatus != want {
			t.Errorf("got %+v, want status %d", e, want)
		}
	}
}
