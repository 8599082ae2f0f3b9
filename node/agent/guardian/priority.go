//go:build linux

package guardian

import (
	"time"

	"golang.org/x/sys/unix"
)

// raisePriority gives the calling thread the highest normal priority, so that load does not delay
// the fence. A real-time priority could starve the runtime threads that it waits for.
//
// Children do not inherit it. Nothing changes without CAP_SYS_NICE or if the operator has set a
// priority.
func raisePriority() {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil || attr.Policy != unix.SCHED_NORMAL || attr.Nice != 0 {
		return
	}
	_ = unix.SchedSetAttr(0, &unix.SchedAttr{
		Policy: unix.SCHED_NORMAL, Nice: -20, Runtime: uint64(100 * time.Microsecond), Flags: unix.SCHED_FLAG_RESET_ON_FORK,
	}, 0)
}
