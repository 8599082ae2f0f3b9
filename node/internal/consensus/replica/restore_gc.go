package replica

import (
	"runtime"
	"runtime/debug"
	"sync"
)

// largeSnapshot is the size in bytes from which a start pauses the garbage collector.
const largeSnapshot = 16 << 20

// gcPause is held during a pause, because the collector's settings belong to the whole process.
var gcPause sync.Mutex

// pauseGC suspends garbage collection while the process uses less than limit bytes and less than
// GOMEMLIMIT. Loading a snapshot makes almost no garbage, yet the collector would scan the new records
// each time that they double. resume blocks for one collection.
func pauseGC(limit int64) (resume func()) {
	if limit <= 0 || !gcPause.TryLock() {
		return func() {}
	}
	previousLimit := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(limit, previousLimit))
	percent := debug.SetGCPercent(-1)
	return func() {
		// Without this, the heap would be far beyond its goal, and every goroutine that allocates
		// would stall until the next collection ends.
		runtime.GC()
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(previousLimit)
		gcPause.Unlock()
	}
}
