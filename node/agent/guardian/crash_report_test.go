//go:build linux

package guardian

import (
	"os"
	"os/signal"
	"runtime"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

// While a guardian waits for the end of supnode's process, signals come: its children die too.
func TestEndsRetriesAfterSignal(t *testing.T) {
	end, process, err := os.Pipe() // readable when it is over, as a pidfd is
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
	await.True(t, "it waits", func() bool { s, _ := readStat(tid); return s.state == 'S' })
	if err := unix.Tgkill(os.Getpid(), tid, unix.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	<-heard
	if _, err := process.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if !<-answer {
		t.Error("the process that a signal came before was taken for one that lives on")
	}
}

// A look at what the kernel has killed may come when supnode's process is among that already.
func TestOOMHistory(t *testing.T) {
	k := oomHistory{3, 3}
	k.record(4)
	if !k.increased(4) {
		t.Error("the last look took what it found for something of the past")
	}
	k.record(4)
	if k.increased(4) {
		t.Error("what was killed two looks ago still counts")
	}
}
