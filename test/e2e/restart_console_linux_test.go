//go:build integration

package e2e

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

func TestRestartEndsConsolesAndKeepsTheirChild(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	w := h.startWeb("n1", "")
	ended := make(chan error, 1)
	go func() {
		_, err := h.TryCLI("exec", "app/web", "--", "/bin/sh", "-c", `touch "$0"; sleep 999`, h.Path("started"))
		ended <- err
	}()
	await.True(t, "the program runs", func() bool { _, err := os.Stat(h.Path("started")); return err == nil })
	h.awaitLog("audit: exec started")
	h.CLI("nodes", "restart", "n1")
	if <-ended == nil {
		t.Error("the interrupted console succeeded")
	}
	w.expect("/?after", w.identity)
	if out := h.CLI("exec", "app/web", "--", "/bin/sh", "-c", "echo $ROLE"); strings.TrimSpace(out) != "web" {
		t.Errorf("got %q, want the child's variable", out)
	}
	h.awaitLog("audit: exec ended")
}

func TestJobKeepsBothOutputsAcrossARestart(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil).start()
	h.startWeb("n1", "")
	job := exec.CommandContext(t.Context(), harness.Supnode(t), "run", "job", "--addr", h.Admin, "--wait", "--", "/bin/sh", "-c",
		`echo one >&2; echo two; until [ -e "$0" ]; do sleep 0.05; done; echo three >&2; echo four`, h.Path("restarted"))
	var errs strings.Builder
	job.Stderr = &errs
	pipe, err := job.StdoutPipe()
	h.Must(errors.Join(err, job.Start()))
	out := bufio.NewReader(pipe)
	first, _ := out.ReadString('\n')
	h.CLI("nodes", "restart", "n1")
	h.Must(os.WriteFile(h.Path("restarted"), nil, 0o600))
	rest, _ := io.ReadAll(out)
	err = job.Wait()
	hasStderr := strings.HasPrefix(errs.String(), "one\nwarning: ") && strings.Contains(errs.String(), "\nthree\n")
	if err != nil || first+string(rest) != "two\nfour\n" || !hasStderr {
		t.Errorf("got %v, %q and %q; want each line once, and the last from the log", err, first+string(rest), &errs)
	}
}
