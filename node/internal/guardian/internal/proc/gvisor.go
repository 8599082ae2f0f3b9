//go:build linux

package proc

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// UnderGVisor reports whether the kernel is gVisor, whose /proc differs from that of Linux.
var UnderGVisor = sync.OnceValue(func() bool {
	_, err := os.Stat("/proc/sentry-meminfo")
	return err == nil
})

// isProcess reports whether an ID in a list of children is a PID. gVisor also lists the other threads of each
// child. The guardian would take them for orphans, and killing one would kill its whole process.
func isProcess(id int) bool {
	return !UnderGVisor() || !errors.Is(unix.Tgkill(id, id, 0), unix.ESRCH)
}
