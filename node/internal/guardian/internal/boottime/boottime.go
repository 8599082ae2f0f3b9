//go:build linux

// Package boottime provides the clock and the timers of leases.
package boottime

import (
	"os"

	"golang.org/x/sys/unix"
)

// Now reads CLOCK_BOOTTIME in nanoseconds. Deadlines use it because it advances during suspend.
func Now() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("guardian: CLOCK_BOOTTIME: " + err.Error())
	}
	return ts.Nano()
}

// NewTimer makes a timer descriptor on CLOCK_BOOTTIME.
func NewTimer() (int, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	return fd, os.NewSyscallError("timerfd_create", err)
}

// SetTimer arms the timer and reports whether it was still pending. A past instant fires
// immediately.
func SetTimer(fd int, at int64) (wasPending bool, err error) {
	var old unix.ItimerSpec
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(at, 1))} // zero would disarm it
	if err := unix.TimerfdSettime(fd, unix.TFD_TIMER_ABSTIME, &spec, &old); err != nil {
		return false, os.NewSyscallError("timerfd_settime", err)
	}
	return old.Value.Nano() != 0, nil
}

// TimerPending reports whether the timer is armed and has not fired.
func TimerPending(fd int) bool {
	var left unix.ItimerSpec
	return unix.TimerfdGettime(fd, &left) == nil && left.Value.Nano() != 0
}

// An Alarm is a BOOTTIME timer that a goroutine can wait for.
type Alarm struct{ file *os.File }

// NewAlarm returns an alarm that is not set.
func NewAlarm() (*Alarm, error) {
	fd, err := NewTimer()
	if err != nil {
		return nil, err
	}
	return &Alarm{file: os.NewFile(uintptr(fd), "alarm")}, nil
}

// Set makes wait return at an instant.
func (a *Alarm) Set(at int64) {
	raw, err := a.file.SyscallConn()
	if err != nil {
		return // stopped
	}
	_ = raw.Control(func(fd uintptr) { _, _ = SetTimer(int(fd), at) })
}

// Wait returns true when the alarm goes off and false when it is stopped.
func (a *Alarm) Wait() bool {
	var count [8]byte
	_, err := a.file.Read(count[:])
	return err == nil
}

func (a *Alarm) Stop() { a.file.Close() }
