package backup

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/supnode/supnode/internal/host/hostmem"
)

// start starts restic, which is interrupted when the calling thread ends, as it does with the node. The kernel
// prefers restic to the node if memory runs out.
func start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGINT}
	if err := cmd.Start(); err != nil {
		return err
	}
	_, score := hostmem.OOMScores()
	// This fails only if restic has exited.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte(strconv.Itoa(score)), 0)
	return nil
}

// bytesRead returns how much a process has read from files and sockets, or 0 if that is unknown.
func bytesRead(pid int) (n int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, _ = fmt.Sscanf(string(text), "rchar: %d", &n)
	return n
}
