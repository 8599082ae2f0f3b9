//go:build linux

package proc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/await"
)

func TestProcessTree(t *testing.T) {
	// The name imitates the fields that follow it in /proc/PID/stat.
	c := exec.Command("sh", "-c", `printf 'a) Z 1 (b' > /proc/$$/comm; sleep 1000 & echo $!; wait`)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := c.StdoutPipe()
	if err = errors.Join(err, c.Start()); err != nil {
		t.Fatal(err)
	}
	defer c.Wait()
	defer syscall.Kill(-c.Process.Pid, syscall.SIGKILL)
	child, grandchild := c.Process.Pid, 0
	if _, err := fmt.Fscan(out, &grandchild); err != nil {
		t.Fatal(err)
	}
	if s, found := ReadStat(child); !found || s.Parent != os.Getpid() || s.Exiting() || s.Start == 0 {
		t.Errorf("stat = %+v, %v", s, found)
	}
	if got := Children(child); !slices.Equal(got, []int{grandchild}) || !slices.Contains(UserPIDs(), grandchild) {
		t.Errorf("children = %v, want %d", got, grandchild)
	}
	if RootOf(grandchild, os.Getpid()) != child || RootOf(os.Getpid(), child) != 0 {
		t.Error("RootOf does not follow the ancestry")
	}
	KillTree(child, 0)
	await.True(t, "the shell exits after its child", func() bool { s, _ := ReadStat(child); return s.Dead() })
}

// gVisor lists all threads of a child in /proc.
func TestThreadsAreNotChildren(t *testing.T) {
	if os.Getppid() == 0 {
		t.Skip("needs a parent in this PID namespace")
	}
	threads, err := NumericEntries("/proc/self/task")
	if err != nil || len(threads) < 2 {
		t.Fatalf("threads %v, %v", threads, err)
	}
	for _, child := range Children(os.Getppid()) {
		if child != os.Getpid() && slices.Contains(threads, child) {
			t.Errorf("thread %d is listed as a child", child)
		}
	}
}
