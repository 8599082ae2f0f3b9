package clustercmd

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func TestRaftLogNamesTheKindOfAReport(t *testing.T) {
	report := &fsm.Report{Key: sup.Key{Supervisor: "shop", Child: "web"}, Kind: fsm.ReportInitFailed}
	if got := describeCommand(fsm.Command{Report: report}); got != "report shop/web init_failed" {
		t.Error(got)
	}
}
