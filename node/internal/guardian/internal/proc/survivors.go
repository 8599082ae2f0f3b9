//go:build linux

package proc

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxWatched bounds the processes, and so the descriptors, of a SurvivorWatch.
const maxWatched = 16

// A SurvivorWatch finds the processes that outlive a main process.
//
// In a container, the kernel kills them within microseconds and tells nobody, so polling would miss them.
// But epoll lists pidfds in the order in which they became ready, however much later it is asked.
type SurvivorWatch struct {
	epoll       int
	mainIsInit  bool // the kernel reports its exit only after it has killed the others
	inPython    bool // the main process is a Python interpreter
	omitAwaited bool
	watched     []watchedProcess // the main process is the first
}

type watchedProcess struct {
	pidfd   int
	name    string
	awaited bool // it heeds the stop signal, so the guardian may wait for it
}

// WatchSurvivors watches main, the given orphans and their current descendants. It returns nil if main is
// alone or cannot be watched, as before Linux 5.3. s is the stop signal that is about to be sent.
func WatchSurvivors(main int, orphans []int, s unix.Signal) *SurvivorWatch {
	pids := append([]int{main}, orphans...)
	for i := 0; i < len(pids) && len(pids) < maxWatched; i++ {
		pids = append(pids, Children(pids[i])...)
	}
	if len(pids) == 1 {
		return nil
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	w := &SurvivorWatch{epoll: epoll, mainIsInit: NamespacePID(main) == 1}
	executable, _ := os.Readlink(Path(main, "exe")) // on failure, only the names are compared
	w.inPython = isPython(filepath.Base(executable))
	for _, pid := range pids[:min(len(pids), maxWatched)] {
		added := w.add(pid, Heeds(pid, Group(main), s))
		if !added && pid == main {
			w.Close()
			return nil
		}
	}
	return w
}

func (w *SurvivorWatch) add(pid int, awaited bool) bool {
	pidfd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return false
	}
	event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(len(w.watched))}
	if unix.EpollCtl(w.epoll, unix.EPOLL_CTL_ADD, pidfd, &event) != nil {
		unix.Close(pidfd)
		return false
	}
	w.watched = append(w.watched, watchedProcess{pidfd, Name(pid), awaited})
	return true
}

// isWorker reports whether a process is part of the main program, such as a member of its pool. A fork keeps the
// name of its parent, and the helpers of a Python script have that of the interpreter.
func (w *SurvivorWatch) isWorker(p watchedProcess) bool {
	isShell := strings.HasSuffix(p.name, "sh") // it may run another script
	return p.name == w.watched[0].name && !isShell || w.inPython && isPython(p.name)
}

func isPython(name string) bool { return strings.HasPrefix(name, "python") }

// OmitAwaited makes Names omit the processes that the guardian has waited for, because it knows their fate.
// w may be nil.
func (w *SurvivorWatch) OmitAwaited() {
	if w != nil {
		w.omitAwaited = true
	}
}

// HasWorkers reports whether the main program had several processes. w may be nil.
func (w *SurvivorWatch) HasWorkers() bool {
	return w != nil && slices.ContainsFunc(w.watched[1:], w.isWorker)
}

// Names returns the distinct names of the processes that still run, or that ran when the main process
// exited and are not known to have ended by themselves. It omits the main program's workers. w may be nil.
func (w *SurvivorWatch) Names() (names []string) {
	if w == nil {
		return nil
	}
	var exits [maxWatched]unix.EpollEvent
	n, err := unix.EpollWait(w.epoll, exits[:], 0)
	if err != nil {
		return nil
	}
	var exitedEarlier [maxWatched]bool
	for i := 0; i < n && exits[i].Fd != 0; i++ {
		exitedEarlier[exits[i].Fd] = true
	}
	for i := 1; i < len(w.watched); i++ {
		if w.omitAwaited && w.watched[i].awaited {
			continue
		}
		survived := !exitedEarlier[i]
		if status, known := exitStatus(w.watched[i].pidfd); known {
			survived = (survived || w.mainIsInit) && status.Signal() == unix.SIGKILL
		}
		if p := w.watched[i]; survived && !w.isWorker(p) && !slices.Contains(names, p.name) {
			names = append(names, p.name)
		}
	}
	return names
}

// Close releases the descriptors. w may be nil.
func (w *SurvivorWatch) Close() {
	if w == nil {
		return
	}
	unix.Close(w.epoll)
	for _, p := range w.watched {
		unix.Close(p.pidfd)
	}
}

// exitStatus returns the status of a process that has been reaped. It needs Linux 6.15.
func exitStatus(pidfd int) (status unix.WaitStatus, known bool) {
	const getInfo, infoExit = 0xC040FF0B, 1 << 3 // PIDFD_GET_INFO and PIDFD_INFO_EXIT
	info := struct {
		mask   uint64
		_      [52]byte
		status unix.WaitStatus
	}{mask: infoExit}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(pidfd), getInfo, uintptr(unsafe.Pointer(&info)))
	return info.status, errno == 0 && info.mask&infoExit != 0
}
