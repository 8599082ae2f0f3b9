package machine

import (
	"flag"
	"runtime/debug"
)

// ballast is never written, so it occupies no memory, but the collector counts it as live.
var ballast []byte

// CollectLessOften lets the heap grow by 64 MiB more between garbage collections. Tests that
// allocate quickly from a small heap otherwise spend much of their time collecting. Call it from
// TestMain. It does nothing if GOGC has been changed, or for benchmarks, which must see the
// collector's real cost.
func CollectLessOften() {
	flag.Parse()
	percent := debug.SetGCPercent(100)
	debug.SetGCPercent(percent)
	if ballast == nil && percent == 100 && flag.Lookup("test.bench").Value.String() == "" {
		ballast = make([]byte, 64<<20)
	}
}
