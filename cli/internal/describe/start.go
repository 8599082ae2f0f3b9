package describe

import (
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/supervisor"
)

// LegacyDefaults explains ChildInfo.LegacyDefaults.
const LegacyDefaults = "a manifest follows a moved tag, and ready has 30s in an update unless init_timeout is set"

// SlowStarts returns a line for each slow start in a supervisor's tree.
func SlowStarts(s supervisor.Info) (lines []string) {
	for _, start := range s.SlowStarts {
		lines = append(lines, eventline.Printable(health.DescribeSlowStart(s, start)))
	}
	return lines
}

// Wait says what holds up a request or a drain, and how to end that.
func Wait(w supervisor.Wait) string {
	cause := w.Reason + When(w.Queued, " for an earlier request")
	return eventline.Printable(cause + When(w.Remedy != "", "; to interrupt it and go ahead, "+w.Remedy))
}
