//go:build linux

package proc

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/supnode/supnode/test/await"
	"golang.org/x/sys/unix"
)

func TestSurvivorsFollowFromTheOrderOfExits(t *testing.T) {
	var pids []int
	for _, program := range []string{"cat", "sh", "tail"} { // each waits for its input
		cmd := exec.Command(program)
		if _, err := cmd.StdinPipe(); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
		await.True(t, "it has its name", func() bool { return string(ReadFile(cmd.Process.Pid, "comm", make([]byte, 32))) == program+"\n" })
		pids = append(pids, cmd.Process.Pid)
	}
	w := WatchSurvivors(pids[1], []int{pids[2], pids[0]}, unix.SIGTERM)
	if w == nil {
		t.Skip("needs pidfd_open of Linux 5.3")
	}
	defer w.Close()
	for _, pid := range pids { // they stay unreaped, so no kernel reveals their status
		_ = unix.Kill(pid, unix.SIGKILL)
		if err := unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil); err != nil {
			t.Fatal(err)
		}
	}
	if got := w.Names(); !slices.Equal(got, []string{"tail"}) {
		t.Errorf("got %v, want only the process that exited after the main one", got)
	}
}

func TestWorkersBelongToTheMainProgram(t *testing.T) {
	for _, c := range []struct {
		main, other    string
		inPython, want bool
	}{
		{"nginx", "nginx", false, true},
		{"uvicorn", "python3", true, true},
		{"start.py", "redis-server", true, false},
		{"start.sh", "python3", false, false},
		{"bash", "bash", false, false},
	} {
		w := &SurvivorWatch{inPython: c.inPython, watched: []watchedProcess{{name: c.main}, {name: c.other}}}
		if got := w.HasWorkers(); got != c.want {
			t.Errorf("%s below %s: got %t", c.other, c.main, got)
		}
	}
}
