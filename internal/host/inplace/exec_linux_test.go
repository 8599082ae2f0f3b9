package inplace

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Go raises the soft limit of open files at startup, and lowers it again for Exec.
func TestFailedExecRestoresLimitAndFlags(t *testing.T) {
	if os.Getenv("LOW_LIMIT") == "" {
		cmd := exec.Command("sh", "-c", `ulimit -Sn 100 && exec "$0" -test.v -test.run "$1"`, os.Args[0], t.Name())
		cmd.Env = append(os.Environ(), "LOW_LIMIT=1")
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	var before, after unix.Rlimit
	h := &Handover{}
	defer h.Close()
	kept := h.Keep(os.Stdin)
	unix.Getrlimit(unix.RLIMIT_NOFILE, &before)
	if err := h.Exec("/no/such/binary", nil, nil); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &after); after != before {
		t.Errorf("the limit went from %v to %v", before, after)
	}
	if flags, _ := unix.FcntlInt(uintptr(h.fds[kept-1]), unix.F_GETFD, 0); flags != unix.FD_CLOEXEC {
		t.Error("children would inherit a descriptor of the handover")
	}
}
