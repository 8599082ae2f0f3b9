package machine

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyGVisorLimitsParallelTests(t *testing.T) {
	for load, want := range map[string]bool{"40.49 18.67 13.40 30/240 21003\n": false, "0.00 0.00 0.00 0/0 0\n": true, "": false} {
		if got := isGVisor(load); got != want {
			t.Errorf("isGVisor(%q) = %t, want %t", load, got, want)
		}
	}
}

func TestLockLeavesNoFileForTheNextUser(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	other, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	release := Alone()
	defer release()
	if err := unix.Flock(int(other.Fd()), unix.LOCK_SH|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("sharing the machine during exclusive use: got %v, want EWOULDBLOCK", err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the temporary directory holds %v (error %v), want no files", files, err)
	}
}
