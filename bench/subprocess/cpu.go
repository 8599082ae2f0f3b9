package subprocess

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the CPU time that processes have used, without that of their children.
func CPUTime(pids ...int) (sum time.Duration, err error) {
	for _, pid := range pids {
		var t unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &t); err != nil { // the ID of a process's CPU clock on Linux
			return 0, os.NewSyscallError("clock_gettime", err)
		}
		sum += time.Duration(t.Nano())
	}
	return sum, nil
}
