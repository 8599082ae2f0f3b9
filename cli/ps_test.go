package cli

import (
	"testing"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/supervisor"
)

func TestWaitForAProbeDoesNotHideTheLastCrash(t *testing.T) {
	for reason, want := range map[supervisor.ExitReason]string{
		supervisor.ExitShutdown: "waiting",
		supervisor.ExitError:    "waiting; last exit: error",
	} {
		ch := supervisor.ChildInfo{Status: supervisor.StatusRestarting, Node: "n1", PendingReason: "waiting", LastExit: &supervisor.Exit{Reason: reason}}
		row := describe.PSTable([]supervisor.ChildInfo{ch}, func(supervisor.ChildInfo) string { return "" })[1]
		if got := row[len(row)-1]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
