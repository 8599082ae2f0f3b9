package machine

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRecentLoadCounts(t *testing.T) {
	for avg, want := range map[string]int{"19.49 18.67 13.40 3/249 21003\n": 19, "4.27 6.90 8.22 22/120 4062\n": 22, "": 0} {
		if got := load(avg); got != want {
			t.Errorf("%q is a load of %d, want %d", avg, got, want)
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
