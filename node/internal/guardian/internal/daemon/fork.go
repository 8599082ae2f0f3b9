//go:build linux

package daemon

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"github.com/supnode/supnode/internal/host/hostmem"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// fork starts a command and must run on a forkThread. fds holds the output pipe, the cgroup if
// s.InCgroup, and stdin and stderr if s.Streams. Go cannot run code between fork and exec, so the
// guardian temporarily applies inheritable settings to itself.
func (w *reaper) fork(s *wire.Spawn, fds []int) (pid int, err error) {
	output, stderr := fds[0], fds[0]
	attributes := &syscall.SysProcAttr{Setpgid: !s.Terminal, Setsid: s.Terminal, Setctty: s.Terminal, Pdeathsig: syscall.SIGKILL}
	if s.InCgroup {
		attributes.UseCgroupFD, attributes.CgroupFD = true, fds[1]
	}
	if mask, err := strconv.ParseUint(s.Umask, 8, 9); err == nil { // empty if unset
		defer unix.Umask(unix.Umask(int(mask)))
	}
	stdin := 0 // the guardian's is /dev/null
	if s.Streams {
		stdin, stderr = fds[len(fds)-2], fds[len(fds)-1]
	} else if s.StdinOpen {
		stdin, err = openIdlePipe()
	} else if s.Stdin != "" {
		stdin, err = unix.Open(s.Stdin, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return 0, err
	}
	if stdin != 0 && !s.Streams {
		defer unix.Close(stdin)
	}
	if u := s.User; u != nil {
		attributes.Credential = &syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: u.Groups}
		// The packaged unit lets commands bind low ports, and setuid would clear that.
		if set, _ := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, unix.CAP_NET_BIND_SERVICE, 0, 0); set == 1 {
			attributes.AmbientCaps = []uintptr{unix.CAP_NET_BIND_SERVICE}
		}
		for _, pipe := range []int{stdin, output, stderr} { // so that it can open its /dev/stdout
			if pipe != 0 {
				_ = unix.Fchown(pipe, int(u.UID), int(u.GID))
			}
		}
	}
	if s.NoNewPrivs { // see threadOf
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return 0, os.NewSyscallError("set no_new_privs", err)
		}
	}
	restore, err := w.enterMounts(s)
	defer restore()
	if err != nil {
		return 0, err
	}
	attributes.Ptrace = s.OpenFiles > 0
	defer w.score.raise()()
	pid, err = syscall.ForkExec(s.Path, s.Args, &syscall.ProcAttr{
		Dir:   s.Dir,
		Env:   s.Env,
		Files: []uintptr{uintptr(stdin), uintptr(output), uintptr(stderr)},
		Sys:   attributes,
	})
	if err == nil && attributes.Ptrace {
		err = limitFiles(pid, uint64(s.OpenFiles))
	}
	return pid, err
}

// openIdlePipe returns a pipe opened for both reading and writing, so reads block forever.
func openIdlePipe() (int, error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return -1, err
	}
	defer unix.Close(ends[0])
	defer unix.Close(ends[1])
	return unix.Open("/proc/thread-self/fd/"+strconv.Itoa(ends[0]), unix.O_RDWR|unix.O_CLOEXEC, 0)
}

// limitFiles sets RLIMIT_NOFILE of a traced child, which is stopped at exec, and detaches. The
// limit cannot be inherited because Go resets it in every child. If it cannot be set, the child is
// killed and reaped before it has run.
func limitFiles(pid int, most uint64) error {
	var info unix.Siginfo
	for errors.Is(unix.Waitid(unix.P_PID, pid, &info, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
	}
	err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: most, Max: most}, nil)
	if err == nil {
		_ = unix.PtraceDetach(pid) // fails if the child was killed
		return nil
	}
	if unix.Kill(pid, unix.SIGKILL) != nil {
		_, _, _ = unix.Syscall(unix.SYS_PTRACE, unix.PTRACE_KILL, uintptr(pid), 0) // needs no CAP_KILL
	}
	for {
		if _, failed := unix.Wait4(pid, nil, 0, nil); !errors.Is(failed, unix.EINTR) {
			return fmt.Errorf(
				"cannot set limits.open_files: %w; for a command of another user or group, supnode needs CAP_SYS_RESOURCE", err)
		}
	}
}

// oomScore switches between the guardian's oom_score_adj and the higher one of commands. Setting it
// after the fork would miss their first children.
type oomScore struct {
	file         *os.File // nil if the score cannot be changed
	own, command []byte
}

func readOOMScore() oomScore {
	file, _ := os.OpenFile(hostmem.OOMScoreFile, os.O_WRONLY, 0)
	own, command := hostmem.OOMScores()
	return oomScore{file, []byte(strconv.Itoa(own)), []byte(strconv.Itoa(command))}
}

// raise sets the score of commands until restore is called.
func (o oomScore) raise() (restore func()) {
	_, _ = o.file.WriteAt(o.command, 0)
	return func() { _, _ = o.file.WriteAt(o.own, 0) }
}

// closeOnExec sets FD_CLOEXEC on all descriptors from first upward.
func closeOnExec(first int) error {
	if unix.CloseRange(uint(first), ^uint(0), unix.CLOSE_RANGE_CLOEXEC) == nil {
		return nil
	}
	dir, err := os.Open("/proc/self/fd")
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	for _, name := range names {
		if fd, failed := strconv.Atoi(name); failed == nil && fd >= first {
			unix.CloseOnExec(fd)
		}
	}
	return err
}
