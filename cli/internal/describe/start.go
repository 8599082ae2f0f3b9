package describe

import (
	"fmt"

	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/supervisor"
)

// LegacyDefaults explains ChildInfo.LegacyDefaults.
const LegacyDefaults = "a manifest follows a moved tag, and ready has 30s in an update unless init_timeout is set"

// SlowStarts returns a line for each slow start in a supervisor's tree.
func SlowStarts(s supervisor.Info) (lines []string) {
	for _, start := range s.SlowStarts {
		probe := When(start.LastProbe != "", "; last probe: "+eventline.Printable(start.LastProbe))
		lines = append(lines, fmt.Sprintf("%s/%s is still starting after %s, with at most %s left: %s%s; to end it, %s",
			start.Supervisor, start.Child, start.Elapsed, start.Left, start.Reason, probe, EndStart(s, start.Supervisor.Sub(start.Child))))
	}
	return lines
}

// EndStart says how to end the start of a child in a supervisor's tree.
func EndStart(s supervisor.Info, child supervisor.Name) string {
	switch {
	case s.Rollout != nil && s.Rollout.Status == supervisor.RolloutRunning:
		return fmt.Sprintf("run `supnode sup cancel %s`", s.Name)
	case s.Status == supervisor.StatusStarting:
		return fmt.Sprintf("run `supnode stop %s`", s.Name)
	}
	return fmt.Sprintf("run `supnode stop %s`", child)
}
