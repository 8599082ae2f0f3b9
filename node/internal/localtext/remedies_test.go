package localtext

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestProblemNamesFunctionsInsteadOfCommands(t *testing.T) {
	for detail, want := range map[string]string{
		"run `supnode cluster upgrade`, then retry": "call Node.Upgrade, then retry",
		"resume it with `supnode restart`":          "call Handle.Resume",
		"run `supnode rmdir` or `supnode ":          "run `supnode rmdir` or `supnode ",
	} {
		original := &sup.Problem{Code: sup.CodeConflict, Detail: detail}
		if got := Error(original).(*sup.Problem); got.Detail != want || original.Detail != detail {
			t.Errorf("%q became %q, want a copy with %q", original.Detail, got.Detail, want)
		}
	}
}
