// Package await polls for conditions in tests, with a timeout.
package await

import (
	"errors"
	"testing"
	"time"
)

// Timeout limits every wait. It is generous enough for a heavily loaded machine.
const Timeout = 3 * time.Minute

// The polling interval doubles after each attempt.
const (
	firstPause = time.Millisecond
	maxPause   = 20 * time.Millisecond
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

// Nil waits until try returns nil. On timeout, it fails the test with the last error.
func Nil(t testing.TB, what string, try func() error) {
	t.Helper()
	pause := firstPause
	for deadline := time.Now().Add(Timeout); ; pause = min(2*pause, maxPause) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for: %s (%v)", what, err)
		}
		time.Sleep(pause)
	}
}
