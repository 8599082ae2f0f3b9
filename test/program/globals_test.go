//go:build integration

package program

import (
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

func TestImportChangesOnlyWhatTheGuideNames(t *testing.T) {
	t.Parallel()
	stateOf := func(program string) (state map[string]string) {
		cmd := exec.Command(machine.Program(t, "test/program/globals/"+program), t.TempDir())
		cmd.Env = []string{"LANG=C"}
		out, err := cmd.Output()
		expect.NoError(t, err)
		expect.NoError(t, json.Unmarshal(out, &state))
		return state
	}
	want, got := stateOf("plain"), stateOf("embedding")
	want["route /debug/vars"] = "GET /debug/vars"
	want["huma.NewErrorWithContext"] = got["huma.NewErrorWithContext"] // the hook passes other errors on
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the process-wide state with supnode (-want +got):\n%s", diff)
	}
}
