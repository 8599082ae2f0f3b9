package fdtable

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestGrowUpToLimit(t *testing.T) {
	const files = size / 8
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Cur < files {
		t.Skipf("needs a limit of %d open files", files)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: files, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	Grow()
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "FDSize:")
	var got int
	if _, err := fmt.Sscan(rest, &got); err != nil || got < files {
		t.Errorf("the table has %d entries (%v), want %d", got, err, files)
	}
	if _, err := unix.FcntlInt(files-1, unix.F_GETFD, 0); err == nil {
		t.Error("a descriptor was left open")
	}
}
