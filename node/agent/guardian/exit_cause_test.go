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
		"exit status 3":          {func(*task) {}, status3},
		"liveness probe failed":  {func(c *task) { c.hung, c.hungCause = "liveness probe failed: secret", "liveness probe failed" }, killed},
		"did not stop within 1s": {func(c *task) { c.forced = "did not stop within 1s" }, killed},
		outOfMemory:              {func(c *task) { c.cleared = new(outOfMemory) }, killed},
		"":                       {func(c *task) { c.forced = killRequested }, killed},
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
		command := &task{cleared: new("reached its limit of 3 processes")}
		if e := command.exited(status, false); e.ExitStatus != want {
			t.Errorf("got %+v, want status %d", e, want)
		}
	}
}
