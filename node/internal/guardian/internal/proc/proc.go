//go:build linux

// Package proc reads processes and their ancestry from /proc.
package proc

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Path returns the path of a file in /proc/PID.
func Path(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// ReadFile reads a small file of a process in three system calls. It returns nil on failure.
func ReadFile(pid int, name string, buffer []byte) []byte {
	fd, err := unix.Open(Path(pid, name), unix.O_RDONLY|unix.O_CLOEXEC, 0)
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

// StatusValue returns the last number on a line of /proc/PID/status.
func StatusValue(pid int, key string) (int, bool) {
	status, _ := os.ReadFile(Path(pid, "status"))
	_, line, _ := bytes.Cut(status, []byte("\n"+key+":"))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	n, err := strconv.Atoi(string(line[bytes.LastIndexByte(line, '\t')+1:]))
	return n, err == nil
}

// Tick is the unit of a process's start in /proc/PID/stat: USER_HZ is 100 wherever Go runs.
const Tick = 10 * time.Millisecond

// Stat holds fields of /proc/PID/stat.
type Stat struct {
	State   byte
	Parent  int
	threads int
	flags   uint64 // PF_…
	Start   uint64 // clock ticks since boot

	CPU, ChildCPU time.Duration
	Resident      int64 // bytes
}

// Dead reports whether all threads have exited. The state is only that of the main thread, which also exits
// when another thread calls exec.
func (s Stat) Dead() bool { return (s.State == 'X' || s.State == 'Z') && s.threads <= 1 }

// Exiting reports whether a process has started to exit.
func (s Stat) Exiting() bool {
	const exiting = 0x4 // PF_EXITING
	return s.State == 'X' || s.State == 'Z' || s.flags&exiting != 0
}

// ReadStat reads a process's stat; false when the process is gone.
func ReadStat(pid int) (Stat, bool) {
	buffer := make([]byte, 1024)
	return readStat(func() []byte { return ReadFile(pid, "stat", buffer) })
}

// maxStatReads bounds the attempts of readStat.
const maxStatReads = 8

// readStat reads again if the kernel has released the main thread during the read, and so reports no threads.
// Either the process is gone, or another thread has taken over its PID in an exec.
func readStat(read func() []byte) (Stat, bool) {
	for range maxStatReads {
		s, found := parseStat(read())
		wasReleased := s.threads == 0 && s.Exiting()
		if !wasReleased {
			return s, found
		}
	}
	return Stat{}, false
}

func parseStat(text []byte) (Stat, bool) {
	_, rest, found := bytes.Cut(text[max(0, bytes.LastIndexByte(text, ')')):], []byte(") "))
	f := bytes.Fields(rest)
	if !found || len(f) < 22 {
		return Stat{}, false
	}
	number := func(i int) uint64 {
		n, _ := strconv.ParseUint(string(f[i]), 10, 64)
		return n
	}
	return Stat{
		State: f[0][0], Parent: int(number(1)), flags: number(6), threads: int(number(17)), Start: number(19),
		CPU:      time.Duration(number(11)+number(12)) * Tick,
		ChildCPU: time.Duration(number(13)+number(14)) * Tick,
		Resident: int64(number(21)) * int64(os.Getpagesize()),
	}, true
}

// PIDs lists all visible processes.
func PIDs() []int {
	list, _ := NumericEntries("/proc")
	return list
}

// UserPIDs is PIDs without the kernel's threads, which are most of the processes of an idle host.
func UserPIDs() []int {
	const kthreadd, kernelThread = 2, 0x200000 // PF_KTHREAD
	kernel := map[int]bool{}
	if s, _ := ReadStat(kthreadd); s.flags&kernelThread != 0 { // in a PID namespace, it is an ordinary process
		for _, pid := range Children(kthreadd) {
			kernel[pid] = true
		}
	}
	return slices.DeleteFunc(PIDs(), func(pid int) bool { return kernel[pid] })
}

// NumericEntries lists the entries of a directory whose names are numbers.
func NumericEntries(path string) ([]int, error) {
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

// Children lists the children of a process, including zombies. It may miss some if the process
// reaps a child concurrently.
func Children(pid int) (list []int) {
	threads, _ := NumericEntries(Path(pid, "task"))
	for _, thread := range threads {
		text, _ := os.ReadFile(Path(pid, fmt.Sprintf("task/%d/children", thread)))
		list = appendPIDs(list, text)
	}
	return list
}

// maxRereads bounds Trees beside a command that keeps creating orphans.
const maxRereads = 4

// Trees lists the selected children of a subreaper and their descendants, parents first. A process whose
// parent exits during the walk moves to the subreaper, so Trees then reads the subreaper's children again.
func Trees(subreaper int, selected func(root int) bool) (list []int) {
	seen := map[int]bool{}
	for range maxRereads {
		walked := len(list)
		for _, root := range Children(subreaper) {
			if !seen[root] && selected(root) {
				list = append(list, root)
			}
			seen[root] = true
		}
		if len(list) == walked {
			break
		}
		for i := walked; i < len(list); i++ {
			seen[list[i]] = true
			list = append(list, Children(list[i])...)
		}
	}
	return list
}

// MainThreadChildren lists the children of the first thread of a process, which is the one that adopts orphans.
func MainThreadChildren(pid int) []int {
	text, _ := os.ReadFile(Path(pid, fmt.Sprintf("task/%d/children", pid)))
	return appendPIDs(nil, text)
}

func appendPIDs(list []int, text []byte) []int {
	for field := range bytes.FieldsSeq(text) {
		if pid, err := strconv.Atoi(string(field)); err == nil && isProcess(pid) {
			list = append(list, pid)
		}
	}
	return list
}

// maxDepth limits KillTree's recursion. Deeper processes are reparented when their ancestors die.
const maxDepth = 64

// KillTree kills the descendants of a process that is slow to exit. It may miss some, which are
// killed once they are orphaned.
func KillTree(pid, depth int) {
	if depth == maxDepth {
		return
	}
	for _, child := range Children(pid) {
		KillTree(child, depth+1)
		_ = unix.Kill(child, unix.SIGKILL)
	}
}

// ThreadChildren lists the children of one of the guardian's threads. The file stays open so that
// listing cannot fail for lack of descriptors.
type ThreadChildren struct {
	fd     int
	buffer []byte
}

func OpenThreadChildren(thread int) (*ThreadChildren, error) {
	path := fmt.Sprintf("/proc/self/task/%d/children", thread)
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("%s (the kernel needs CONFIG_PROC_CHILDREN, and /proc must be mounted): %w", path, err)
	}
	return &ThreadChildren{fd: fd, buffer: make([]byte, 64<<10)}, nil
}

func (o *ThreadChildren) List() ([]int, error) {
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
		length += n
		if length == len(o.buffer) {
			o.buffer = append(o.buffer, make([]byte, len(o.buffer))...)
		}
	}
}

// maxAncestors bounds the steps of RootOf.
const maxAncestors = 256

// RootOf returns the child of guardian that pid is or descends from, or 0.
func RootOf(pid, guardian int) int {
	at := pid
	for range maxAncestors {
		s, found := ReadStat(at)
		switch {
		case !found && at != pid:
			at = pid // an ancestor just exited, so pid was reparented
		case !found || s.Parent == 0:
			return 0
		case s.Parent == guardian:
			return at
		default:
			at = s.Parent
		}
	}
	return 0
}

// Memory returns the resident bytes of a process, and how many of them are shared.
func Memory(pid int) (resident, shared int64) {
	if f := bytes.Fields(ReadFile(pid, "statm", make([]byte, 128))); len(f) > 2 {
		resident, _ = strconv.ParseInt(string(f[1]), 10, 64)
		shared, _ = strconv.ParseInt(string(f[2]), 10, 64)
	}
	return resident * int64(os.Getpagesize()), shared * int64(os.Getpagesize())
}

// NamespacePID returns a process's PID in its innermost namespace, or 0 if it has exited.
func NamespacePID(pid int) int {
	within, _ := StatusValue(pid, "NSpid")
	return within
}
