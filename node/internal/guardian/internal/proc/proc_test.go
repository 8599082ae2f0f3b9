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
	"golang.org/x/sys/unix"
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
	switch s, found := ReadStat(child); {
	case !found || s.Parent != os.Getpid():
		t.Errorf("ReadStat(%d) = %+v, %t; want a process with the parent %d", child, s, found, os.Getpid())
	case s.Exiting() || s.Start == 0:
		t.Errorf("ReadStat(%d) = %+v, want a process that has a start time and is not exiting", child, s)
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

// A daemon forks twice, and the process in the middle can exit at any moment.
func TestTreesListAProcessThatIsOrphanedDuringTheWalk(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Skip("needs PR_SET_CHILD_SUBREAPER: ", err)
	}
	defer unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
	c := exec.Command("sh", "-c", `sleep 1000 & echo $!; wait`)
	out, err := c.StdoutPipe()
	if err = errors.Join(err, c.Start()); err != nil {
		t.Fatal(err)
	}
	defer c.Wait()
	defer c.Process.Kill()
	parent, daemon := c.Process.Pid, 0
	if _, err := fmt.Fscan(out, &daemon); err != nil {
		t.Fatal(err)
	}
	defer unix.Wait4(daemon, nil, 0, nil)
	defer unix.Kill(daemon, unix.SIGKILL)

	got := Trees(os.Getpid(), func(root int) bool {
		if root == parent {
			_ = c.Process.Kill()
			await.True(t, "the daemon is an orphan", func() bool { s, _ := ReadStat(daemon); return s.Parent == os.Getpid() })
		}
		return root == parent || root == daemon
	})
	if want := []int{parent, daemon}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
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
