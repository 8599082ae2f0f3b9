//go:build integration

package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// The script test/platforms/enter describes the machines.
func TestReadmeOnOtherMachines(t *testing.T) {
	machine.SkipUnlessRelease(t)
	machine.NeedPrograms(t, "crun", "runsc", "busybox", "setfacl", "gcc", "curl", "jq", "pkill")
	machine.NeedFile(t, "/usr/local/share/docker-seccomp.json")
	machine.NeedPIDNamespace(t)

	share := t.TempDir()
	expect.NoError(t, os.Chmod(share, 0o755))
	if out, err := exec.Command("../platforms/default-tests", "build", share).CombinedOutput(); err != nil {
		t.Fatalf("compile the tests: %v\n%s", err, out)
	}
	examples := slices.Concat(
		[]step{{run: read(t, "testdata/dev.sh")}},
		readmeSteps(t, "Check it under faults"),
		readmeServerSteps(t), // last, because two of its servers keep running
	)
	scriptPath := filepath.Join(share, "examples")
	expect.NoError(t, os.WriteFile(scriptPath, []byte(read(t, "testdata/functions.sh")+script(examples)), 0o644))
	expect.NoError(t, os.Chmod(scriptPath, 0o644)) // for the machines' users, whatever the umask is

	for _, name := range []string{"docker", "restricted", "codespaces", "busybox", "gvisor"} {
		run := func(command ...string) (string, error) {
			cmd := exec.Command("../platforms/enter", append([]string{name}, command...)...)
			cmd.Env = append(os.Environ(), "SHARE="+share)
			out, err := cmd.CombinedOutput()
			return string(out), err
		}
		t.Run(name+"/examples", func(t *testing.T) {
			printed, err := run("sh", "-c", `PATH=/share:$PATH exec "$(command -v bash || echo sh)" /share/examples`)
			compareSteps(t, readme, examples, printed, err)
		})
		t.Run(name+"/tests", func(t *testing.T) {
			printed, err := run("test/platforms/default-tests", "run")
			t.Log(printed)
			expect.NoError(t, err)
		})
	}
}
