//go:build linux

package guardian

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// Precedence, highest first: env, later files, earlier files, supnode's environment.
func TestEnvFileIsReadAtEachStart(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	t.Setenv("OWN", "own")
	t.Setenv("SHARED", "own")
	r := newRig(t)
	first, second, out := filepath.Join(r.dir, "first"), filepath.Join(r.dir, "second"), filepath.Join(r.dir, "out")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(first, "SECRET=one\nSHARED=first\nTWICE=first\nTWICE=again\nENV=first\n")
	write(second, "SHARED=second\nPATH=/nowhere\n")
	program := Program{
		Command: "/bin/sh", Args: []string{"-c", `echo "$SECRET $SHARED $TWICE $ENV $OWN $PATH" >> $0`, out},
		Env: map[string]string{"ENV": "env"}, EnvFile: []string{first, second},
	}
	r.waitEnd(r.start(program))
	write(first, "SECRET=two\nTWICE=x\n")
	r.waitEnd(r.start(program))
	text, err := os.ReadFile(out)
	if want := "one second again env own /nowhere\ntwo second x env own /nowhere\n"; string(text) != want {
		t.Errorf("%q %v, want %q", text, err, want)
	}
	program.Command = "sh" // looked up in the PATH that the file sets
	if e := r.waitEnd(r.start(program)); !strings.Contains(e.Detail, `is not in PATH (/nowhere)`) {
		t.Errorf(`starting sh ended with %+v, want a detail that contains "is not in PATH (/nowhere)"`, e)
	}
}

func TestEnvFileErrorsSuggestRemedy(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	long := "A=" + strings.Repeat("hunter2", 140<<10/7)
	if err := exec.Command("/bin/true", long).Run(); !errors.Is(err, syscall.E2BIG) {
		t.Skip("needs a kernel that refuses a string of 140 KiB with E2BIG: ", err)
	}
	r := newRig(t)
	path := filepath.Join(r.dir, "env")
	for text, want := range map[string]string{
		"A=1\nhunter2\n": "env, line 2: missing =; write NAME=VALUE",
		long:             "its arguments and environment are too long",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		e := r.waitEnd(r.start(Program{Command: "/bin/true", EnvFile: []string{path}}))
		switch {
		case !e.InitFailed || e.Reason != sup.ExitError:
			t.Errorf("the command ended with %+v, want a failed start with an error", e)
		case !strings.Contains(e.Detail, want) || strings.Contains(e.Detail, "hunter2"):
			t.Errorf("the detail is %q, want it to contain %q and no text of the file", e.Detail, want)
		}
	}
}
