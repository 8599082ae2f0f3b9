//go:build linux

package boottime

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/test/kernel"
)

func TestSetTimerReportsAnExpiry(t *testing.T) {
	fd, err := NewTimer()
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	later := Now() + int64(time.Hour)
	switch pending, err := SetTimer(fd, later); {
	case pending || err != nil:
		t.Errorf("SetTimer(first deadline) = %t, %v; want false and no error", pending, err)
	case !TimerPending(fd):
		t.Error("TimerPending() = false an hour before the deadline, want true")
	}
	switch pending, err := SetTimer(fd, 0); {
	case !pending || err != nil:
		t.Errorf("SetTimer(past deadline) = %t, %v; want true and no error", pending, err)
	case TimerPending(fd):
		t.Error("TimerPending() = true after the deadline, want false")
	}
	if pending, err := SetTimer(fd, later); pending || err != nil {
		t.Errorf("after the expiry: pending = %v, %v", pending, err)
	}
}

func TestAlarm(t *testing.T) {
	a, err := NewAlarm()
	if err != nil {
		t.Fatal(err)
	}
	at := Now() + int64(time.Millisecond)
	a.Set(at)
	if !a.Wait() || Now() < at {
		t.Error("the alarm did not go off at its time")
	}
	a.Stop()
	if a.Wait() {
		t.Error("a stopped alarm went off")
	}
}

func TestClockCountsSuspension(t *testing.T) {
	kernel.CheckLeaseClock(t, Now, func(at int64) int {
		fd, err := NewTimer()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(fd) })
		if _, err := SetTimer(fd, at); err != nil {
			t.Fatal(err)
		}
		return fd
	})
}
