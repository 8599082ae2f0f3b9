//go:build linux

package guardian

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

func procPath(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// readProc reads a small file of a process in three system calls. It returns nil on failure.
func readProc(pid int, name string, buffer []byte) []byte {
	fd, err := unix.Open(procPath(pid, name), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	n, err := unix.Read(fd, buffer)
	if err != nil {
		return nil
	}
	return buffer[:n]
}

// lastStatusValue returns the last number on a line of /proc/PID/status.
func lastStatusValue(pid int, key string) (int, bool) {
	status, _ := os.ReadFile(procPath(pid, "status"))
	_, line, _ := bytes.Cut(status, []byte("\n"+key+":"))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	n, err := strconv.Atoi(string(line[bytes.LastIndexByte(line, '\t')+1:]))
	return n, err == nil
}

// tick is the unit of a process's start in /proc/PID/stat: USER_HZ is 100 wherever Go runs.
const tick = 10 * time.Millisecond

// stat holds fields of /proc/PID/stat.
type stat struct {
	state   byte
	parent  int
	threads int
	flags   uint64 // PF_…
	start   uint64 // clock ticks since boot

	cpu, childCPU time.Duration
	resident      int64 // bytes
}

// dead reports whether all threads have exited. A zombie may still have running threads.
func (s stat) dead() bool { return s.state == 'X' || s.state == 'Z' && s.threads <= 1 }

// ending reports whether a process has started to exit.
func (s stat) ending() bool {
	const exiting = 0x4 // PF_EXITING
	return s.state == 'X' || s.state == 'Z' || s.flags&exiting != 0
}

// readStat reads a process's stat; false when the process is gone.
func readStat(pid int) (stat, bool) {
	text := readProc(pid, "stat", make([]byte, 1024))
	_, rest, found := bytes.Cut(text[max(0, bytes.LastIndexByte(text, ')')):], []byte(") "))
	f := bytes.Fields(rest)
	if !found || len(f) < 22 {
		return stat{}, false
	}
	number := func(i int) uint64 {
		n, _ := strconv.ParseUint(string(f[i]), 10, 64)
		return n
	}
	return stat{
		state: f[0][0], parent: int(number(1)), flags: number(6), threads: int(number(17)), start: number(19),
		cpu:      time.Duration(number(11)+number(12)) * tick,
		childCPU: time.Duration(number(13)+number(14)) * tick,
		resident: int64(number(21)) * int64(os.Getpagesize()),
	}, true
}

// pids lists all visible processes.
func pids() []int {
	list, _ := numericEntries("/proc")
	return list
}

// numericEntries lists the entries of a directory whose names are numbers.
func numericEntries(path string) ([]int, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	list := make([]int, 0, len(names))
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			list = append(list, n)
		}
	}
	return list, err
}

// childrenOf lists the children of a process, including zombies. It may miss some if the process
// reaps a child concurrently.
func childrenOf(pid int) []int {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return nil
	}
	var list []int
	for _, thread := range threads {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", pid, thread.Name()))
		if err != nil {
			continue
		}
		list = appendPIDs(list, text)
	}
	return list
}

func appendPIDs(list []int, text []byte) []int {
	for field := range bytes.FieldsSeq(text) {
		if pid, err := strconv.Atoi(string(field)); err == nil {
			list = append(list, pid)
		}
	}
	return list
}

// maxDepth limits killTree's recursion. Deeper processes are reparented when their ancestors die.
const maxDepth = 64

// killTree kills the descendants of a process that is slow to exit. It may miss some, which are
// killed once they are orphaned.
func killTree(pid, depth int) {
	if depth == maxDepth {
		return
	}
	for _, child := range childrenOf(pid) {
		killTree(child, depth+1)
		_ = unix.Kill(child, unix.SIGKILL)
	}
}

// ownChildren lists the children of one of the guardian's threads. The file stays open so that
// listing cannot fail for lack of descriptors.
type ownChildren struct {
	fd     int
	buffer []byte
}

func openOwnChildren(thread int) (*ownChildren, error) {
	path := fmt.Sprintf("/proc/self/task/%d/children", thread)
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("%s (the kernel needs CONFIG_PROC_CHILDREN, and /proc must be mounted): %w", path, err)
	}
	return &ownChildren{fd: fd, buffer: make([]byte, 64<<10)}, nil
}

func (o *ownChildren) list() ([]int, error) {
	length := 0
	for {
		n, err := unix.Pread(o.fd, o.buffer[length:], int64(length))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return nil, err
		}
		if n == 0 {
			return appendPIDs(nil, o.buffer[:length]), nil
		}
		if length += n; length == len(o.buffer) {
			o.buffer = append(o.buffer, make([]byte, len(o.buffer))...)
		}
	}
}
