//go:build linux

package daemon

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"golang.org/x/sys/unix"
)

// freezer holds the cgroups that are frozen for a backup. The guardian freezes them itself, so that it never
// forks into a frozen cgroup, which would block it, and so that they thaw even if supnode hangs.
type freezer struct {
	cgroups []int
	until   agent.Instant
}

// freeze freezes the cgroups of an order. The runner notices a failure, because they do not stop.
func (f *freezer) freeze(until agent.Instant, fds []int) {
	f.until = until
	for _, fd := range fds {
		if own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			f.cgroups = append(f.cgroups, own)
			_ = cgroup.SetFrozen(own, true)
		}
	}
}

func (f *freezer) thaw() {
	for _, fd := range f.cgroups {
		_ = cgroup.SetFrozen(fd, false) // it fails if the cgroup has been removed
		unix.Close(fd)
	}
	f.cgroups = nil
}

// thawIfDue thaws the cgroups once their time is up, and otherwise shortens a timeout of epoll to that time.
func (f *freezer) thawIfDue(milliseconds int) int {
	if len(f.cgroups) == 0 {
		return milliseconds
	}
	left := time.Duration(f.until - boottime.Now())
	if left <= 0 {
		f.thaw()
	} else if due := int(left/time.Millisecond) + 1; milliseconds < 0 || due < milliseconds {
		return due
	}
	return milliseconds
}
