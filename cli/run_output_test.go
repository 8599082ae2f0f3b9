package cli_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/cli"
)

// fullDisk is a file that takes no further data.
type fullDisk struct{}

func (fullDisk) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	return 0, syscall.ENOSPC
}

func TestJobWhoseOutputIsLostFails(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	var errs strings.Builder
	args := []string{"run", "dump", "--wait", "--addr", s.admin, "--", "/bin/echo", "all the data"}
	status := new(cli.Program).Run(t.Context(), args, cli.IO{In: strings.NewReader(""), Out: fullDisk{}, Err: &errs})
	if status != 1 || !strings.Contains(errs.String(), "output is incomplete") {
		t.Errorf("run --wait into a full disk = %d with %q, want 1 and the reason", status, &errs)
	}
}
