//go:build linux

package guardian

import "golang.org/x/sys/unix"

// Waiting for any child makes the kernel visit all of them, which takes a millisecond with 2,000
// commands. In normal operation the guardian therefore learns of exits through pidfds.

// watchExit registers a forked child. Without a pidfd (before Linux 5.3), reapExited scans instead.
func (w *reaper) watchExit(pid int) {
	if fd, err := unix.PidfdOpen(pid, 0); err == nil {
		if unix.EpollCtl(w.exitPoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(pid)}) == nil {
			w.pidfds[pid] = fd
			return
		}
		unix.Close(fd)
	}
	w.unwatched[pid] = true
}

func (w *reaper) unwatchExit(pid int) {
	if fd, found := w.pidfds[pid]; found {
		_ = unix.EpollCtl(w.exitPoll, unix.EPOLL_CTL_DEL, fd, nil)
		unix.Close(fd)
	}
	delete(w.pidfds, pid)
	delete(w.unwatched, pid)
}

// reapExited reaps the main processes and orphans that have exited.
func (w *reaper) reapExited() {
	var events [maxReceives]unix.EpollEvent
	n, _ := unix.EpollWait(w.exitPoll, events[:], 0)
	for _, e := range events[:max(n, 0)] {
		if pid := int(e.Fd); !w.reapIfExited(pid) { // a debugger holds it; wait for SIGCHLD
			w.unwatchExit(pid)
			w.unwatched[pid] = true
		}
	}
	orphans, err := w.orphans.list()
	if err != nil || w.purging || len(w.unwatched) > 0 {
		w.reap()
		return
	}
	for _, pid := range orphans {
		w.reapIfExited(pid)
	}
}

func (w *reaper) reapIfExited(pid int) bool {
	dead, _ := deadChild(unix.P_PID, pid)
	return dead == pid && w.reapChild(pid)
}
