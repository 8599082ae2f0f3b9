package node

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestExitSaysWhyWithoutLogger(t *testing.T) {
	if os.Getenv("SUPNODE_TEST_EXIT") != "" {
		exitProcess(hclog.NewNullLogger())("a child hangs")
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestExitSaysWhyWithoutLogger$")
	cmd.Env = append(os.Environ(), "SUPNODE_TEST_EXIT=1")
	out, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 70 || !strings.Contains(string(out), "a child hangs") {
		t.Errorf("got %v with output %q", err, out)
	}
}

func TestValidateAcceptsUnsetFields(t *testing.T) {
	const addr = "127.0.0.1:7101"
	cfg := Config{Name: "n1", DataDir: t.TempDir(), RPC: RPCConfig{Listen: addr}, Servers: []Server{{Name: "n1", Addr: addr}}}
	if err := cfg.Validate(); err != nil {
		t.Error(err)
	}
}
