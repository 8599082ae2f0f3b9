//go:build linux

package guardian

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// Commands and their descendants start with a neutral score, whatever the node's is.
func TestOOMKillerPrefersCommands(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	const path = "/proc/self/oom_score_adj"
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.WriteFile(path, before, 0) }()
	for own, want := range map[string]string{"0": "500", "300": "800", "700": "1000", "-500": "500"} {
		t.Run(own, func(t *testing.T) {
			if err := os.WriteFile(path, []byte(own), 0); err != nil {
				t.Skip("cannot set oom_score_adj: ", err)
			}
			r := newRig(t)
			out := filepath.Join(t.TempDir(), "score")
			script := `until [ "$(cat /proc/$PPID/oom_score_adj)" = "$1" ]; do :; done; cat ` + path + " > $0"
			for range 2 { // the guardian restores its score after each fork
				r.waitEnd(r.start(Program{Command: "/bin/sh", Args: []string{"-c", script, out, own}}))
				if text, _ := os.ReadFile(out); strings.TrimSpace(string(text)) != want {
					t.Errorf("the score of a command is %s", text)
				}
			}
		})
	}
}

// Commands receive signals even if supnode was started with them blocked.
func TestCommandsBeginWithoutBlockedSignals(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	machine.NeedCommand(t, "signal masks in /proc", "grep", "SigBlk", "/proc/self/status")
	out := filepath.Join(t.TempDir(), "blocked")
	// A shell could unblock them itself.
	r.waitEnd(r.start(Program{Command: "sed", Args: []string{"-n", "/SigBlk/w " + out, "/proc/self/status"}}))
	if text, _ := os.ReadFile(out); string(text) != "SigBlk:\t0000000000000000\n" {
		t.Errorf("the command's signal mask is %q, want no blocked signal", text)
	}
	const masked = "SUPNODE_TEST_MASKED"
	if os.Getenv(masked) != "" {
		return
	}
	again := exec.Command("/proc/self/exe", "-test.v", "-test.run", "^"+t.Name()+"$")
	again.Env = append(os.Environ(), "ROLE=masked", masked+"=1")
	if text, err := again.CombinedOutput(); err != nil || !strings.Contains(string(text), "--- PASS: "+t.Name()) {
		t.Errorf("where signals are blocked: %v\n%s", err, text)
	}
}
