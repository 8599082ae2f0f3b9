package request

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestRenameCommandsLeavesTheStoredRefusal(t *testing.T) {
	const detail = "it is a server: run `supnode servers remove n2` first"
	stored := &sup.Problem{Code: sup.CodeNodeInUse, Detail: detail}
	if got := RenameCommands(stored).(*sup.Problem); got.Detail != "it is a server: run `supnode servers rm n2` first" || stored.Detail != detail {
		t.Errorf("got %q, and %q is stored", got.Detail, stored.Detail)
	}
}
