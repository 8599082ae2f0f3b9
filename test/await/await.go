// Package await is an implementation detail that polls for conditions in tests, with a timeout.
package await

import (
	"errors"
	"testing"
	"time"
)

// Timeout limits every wait. It is generous enough for a heavily loaded machine.
const Timeout = 3 * time.Minute

// The polling interval doubles after each attempt, up to usualPause. In a long wait it grows to a twentieth of
// the time waited, because the polls of many waiting tests would otherwise take the CPU from those that work.
const (
	firstPause = time.Millisecond
	usualPause = 20 * time.Millisecond
	maxPause   = 500 * time.Millisecond
)

// True waits until ok holds.
func True(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Nil(t, what, func() error {
		if !ok() {
			return errNotYet
		}
		return nil
	})
}

var errNotYet = errors.New("condition is false")

// Nil waits until try returns nil. On timeout, or if the test is aborted, it ends the test with the last error.
func Nil(t testing.TB, what string, try func() error) {
	t.Helper()
	began := time.Now()
	for pause := firstPause; ; pause = min(2*pause, max(usualPause, time.Since(began)/20), maxPause) {
		err := try()
		if err == nil {
			return
		}
		if Context(t).Err() != nil {
			t.Fatalf("%v while waiting for: %s (%v)", ErrAborted, what, err)
		}
		if time.Since(began) > Timeout {
			t.Fatalf("timed out waiting for: %s (%v)", what, err)
		}
		time.Sleep(pause)
	}
}
