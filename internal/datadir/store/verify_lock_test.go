package store

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// A forked child shares all open files, and thus their locks, until it calls exec.
func TestSoundLeavesNoLockInAForkedChild(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	forking, done := context.WithCancel(t.Context())
	var forks sync.WaitGroup
	defer forks.Wait()
	forks.Go(func() {
		defer done()
		for range 30 {
			_ = exec.Command(f.Name()).Run() // only the fork matters, and exec fails
		}
	})
	for forking.Err() == nil {
		if err := Sound(f.Name(), 0); err != nil {
			t.Fatal(err)
		}
		for _, how := range []int{unix.LOCK_EX | unix.LOCK_NB, unix.LOCK_UN} {
			if err := unix.Flock(int(f.Fd()), how); err != nil {
				t.Fatalf("the file is still locked after its check: %v", err)
			}
		}
	}
}
