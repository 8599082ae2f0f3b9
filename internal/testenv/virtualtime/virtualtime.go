// Package virtualtime runs tests on virtual time without crashing the race detector.
//
// Go 1.26 fires all timers of a testing/synctest bubble with one race context, and a goroutine that
// selects on an expired timer fires that timer itself. Two threads that do so at once corrupt the
// context; see https://go.dev/issue/78156. Firing a timer cannot be preempted, so it is safe with
// GOMAXPROCS=1. The detector still reports accesses that lack synchronization.
package virtualtime

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is like [synctest.Test]. Under the race detector, it also sets GOMAXPROCS to 1 while f runs.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raceDetector {
		enter()
		defer leave()
	}
	synctest.Test(t, f)
}

// Parallel tests share the setting, so the last bubble to end restores it.
var (
	mu       sync.Mutex
	running  int
	maxProcs int
)

func enter() {
	mu.Lock()
	defer mu.Unlock()
	if running == 0 {
		maxProcs = runtime.GOMAXPROCS(1)
	}
	running++
}

func leave() {
	mu.Lock()
	defer mu.Unlock()
	running--
	if running == 0 {
		runtime.GOMAXPROCS(maxProcs)
	}
}
