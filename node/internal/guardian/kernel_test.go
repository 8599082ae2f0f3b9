//go:build linux

package guardian

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// newerSyscalls lists the system calls of Linux 5.1 and later that this package uses.
var newerSyscalls = []uint32{unix.SYS_PIDFD_SEND_SIGNAL, unix.SYS_PIDFD_OPEN, unix.SYS_CLONE3, unix.SYS_CLOSE_RANGE}

// execOnOldKernel re-executes this binary in a role, with those system calls failing with ENOSYS.
func execOnOldKernel(role string) {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 0}} // the call's number
	for _, call := range newerSyscalls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		panic(err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program))); errno != 0 {
		panic(errno)
	}
	env := append([]string{"ROLE=" + role}, os.Environ()...)
	panic(syscall.Exec("/proc/self/exe", os.Args, env))
}

func TestKernelWithoutPidfdsAndCloseRange(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	dir := t.TempDir()
	one, file := ticker(dir, "tick")
	daemon, daemonFile := ticker(dir, "daemon", "BARE")
	files := Program{Command: "/bin/sh", Args: []string{"-c", "ls -l /proc/self/fd > $0; exec sleep 1000", dir + "/fds"}}
	start := func() (*nodeProcess, []int) {
		l := startNodeProcess(t, nodeConfig{Dir: dir, Old: true, Programs: []Program{one, daemon, files}})
		return l, []int{waitTicks(t, file), waitTicks(t, daemonFile)}
	}

	l, pids := start()
	await.True(t, "a command lists its files", func() bool { text, _ := os.ReadFile(dir + "/fds"); return strings.Contains(string(text), " 2 -> ") })
	if text, _ := os.ReadFile(dir + "/fds"); strings.Contains(string(text), "timerfd") || strings.Contains(string(text), "socket") {
		t.Errorf("the command inherited descriptors from the guardian:\n%s", text)
	}
	l.kill()
	if err := lockGone(dir+"/guardian.lock", await.Timeout); err != nil {
		t.Fatal(err)
	}
	if alive(pids[0]) || alive(pids[1]) {
		t.Error("the guardian released its lock before its commands were dead")
	}

	_ = os.Remove(file)
	_ = os.Remove(daemonFile)
	l, pids = start()
	_ = syscall.Kill(l.guardian, syscall.SIGKILL)
	await.True(t, "GuardianLost is reported", func() bool { return l.countEvents("GuardianLost") == 1 && l.countEvents("guardian lost") == 3 })
	if alive(pids[0]) || alive(pids[1]) {
		t.Error("a command outlives the report of its guardian's loss")
	}
}

func TestLimitsOfOldKernel(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	l := startNodeProcess(t, nodeConfig{Cgroup: machine.TempCgroup(t), Old: true, Programs: []Program{{Command: "/bin/sleep", Args: []string{"1000"}}}})
	await.True(t, "the command is refused", func() bool { return l.countEvents("its limits need Linux 5.7 or later") == 1 })
}
