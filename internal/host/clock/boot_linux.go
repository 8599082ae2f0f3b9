package clock

import (
	"encoding/binary"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// bootTimer is a timerfd on CLOCK_BOOTTIME.
type bootTimer struct {
	fd   int
	file *os.File // owns fd
}

func newBootTimer() (*bootTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("timerfd_create on CLOCK_BOOTTIME: %w", err)
	}
	return &bootTimer{fd: fd, file: os.NewFile(uintptr(fd), "timerfd")}, nil
}

// set sets the deadline.
func (t *bootTimer) set(at int64) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(at)}
	if err := unix.TimerfdSettime(t.fd, unix.TFD_TIMER_ABSTIME, &spec, nil); err != nil {
		panic("clock: the timer cannot be set: " + err.Error())
	}
}

// wait returns true when the timer fires and false when it is closed.
func (t *bootTimer) wait() bool {
	var ticks [8]byte
	for {
		n, err := t.file.Read(ticks[:])
		if err != nil {
			return false
		}
		if n == len(ticks) && binary.NativeEndian.Uint64(ticks[:]) != 0 {
			return true
		}
	}
}

func (t *bootTimer) close() error { return t.file.Close() }

// sinceBoot reads CLOCK_BOOTTIME.
func sinceBoot() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("clock: CLOCK_BOOTTIME cannot be read: " + err.Error())
	}
	return t.Nano()
}
