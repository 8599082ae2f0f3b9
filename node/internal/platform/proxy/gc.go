package proxy

import (
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
)

// spareHeap is the garbage that the proxy process allows between two collections, unless its live heap is larger.
const spareHeap = 16 << 20

// The bounds of the collector's target. The runtime collects no heap below 4 MiB times that percentage.
const minGCPercent, maxGCPercent = 100, 400

// paceCollections sets the collector's target, now and after each collection. The live heap is usually so small that
// a busy proxy would collect every few hundred requests. A fixed percentage would multiply the memory of many
// connections, and a ballast becomes resident whenever the runtime clears it.
func paceCollections() {
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), func(struct{}) { paceCollections() }, struct{}{})
}

func gcPercent(liveBytes uint64) int {
	return int(min(maxGCPercent, max(minGCPercent, 100*spareHeap/(liveBytes+1))))
}
