package health

import (
	"cmp"
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// DescribeSlowStart says what a start in a supervisor's tree waits for, and how to end it.
func DescribeSlowStart(s sup.Info, start sup.SlowStart) string {
	child, reason := start.Supervisor.Sub(start.Child), start.Reason
	if start.LastProbe != "" {
		reason += "; last probe: " + start.LastProbe
	}
	return fmt.Sprintf("%s is still starting after %s, with at most %s left: %s; to end it, %s",
		child, start.Elapsed, start.Left, reason, cmp.Or(start.Remedy, EndStart(s, child)))
}

// EndStart says how to end the start of a child in a supervisor's tree. The leader knows that for a slow
// start. Other starts get the advice that suits a service.
func EndStart(s sup.Info, child sup.Name) string {
	for _, start := range s.SlowStarts {
		if start.Remedy != "" && start.Supervisor.Sub(start.Child) == child {
			return start.Remedy
		}
	}
	switch {
	case s.Rollout != nil && s.Rollout.Status == sup.RolloutRunning:
		return fmt.Sprintf("run `supnode sup cancel %s`", s.Name)
	case s.Status == sup.StatusStarting:
		return fmt.Sprintf("run `supnode stop %s`", s.Name)
	}
	return fmt.Sprintf("run `supnode stop %s`", child)
}
