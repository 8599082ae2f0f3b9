//go:build linux

package daemon

import (
	"os"
	"os/signal"
	"runtime"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

// SIGCHLD may interrupt the guardian while it waits for supnode to exit.
func TestEndsRetriesAfterSignal(t *testing.T) {
	end, process, err := os.Pipe() // stands in for a pidfd
	if err != nil {
		t.Fatal(err)
	}
	defer end.Close()
	defer process.Close()
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, unix.SIGUSR1)
	defer signal.Stop(heard)
	thread, answer := make(chan int, 1), make(chan bool, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		fd := int(end.Fd())
		thread <- unix.Gettid()
		answer <- ends(fd, time.Hour)
	}()
	tid := <-thread
	await.True(t, "the thread blocks in poll", func() bool { s, _ := proc.ReadStat(tid); return s.State == 'S' })
	if err := unix.Tgkill(os.Getpid(), tid, unix.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	<-heard
	if _, err := process.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if !<-answer {
		t.Error("ends returned false after being interrupted by a signal")
	}
}

// The latest sample may already include the OOM kill of supnode.
func TestOOMHistory(t *testing.T) {
	k := oomHistory{3, 3}
	k.record(4)
	if !k.increased(4) {
		t.Error("an OOM kill in the latest sample was ignored")
	}
	k.record(4)
	if k.increased(4) {
		t.Error("an OOM kill from two samples ago still counts")
	}
}
