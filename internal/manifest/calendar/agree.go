package calendar

import (
	"slices"
	"time"
)

// Parameters of the agreed time, which the leader uses instead of its own wall clock.
const (
	MaxSkew        = 30 * time.Second // between the clocks of a majority
	SampleInterval = 5 * time.Second
	SampleLifetime = time.Minute
)

// Agree returns the median of the largest group of clock readings that lie within MaxSkew of each
// other, and whether that group is a majority of the voters. Readings are in nanoseconds from any
// common origin. Of two medians it returns the earlier, because a late run is safer than an early one.
func Agree(readings []int64, voters int) (int64, bool) {
	sorted := slices.Sorted(slices.Values(readings))
	var best []int64
	for i, first := range sorted {
		end, _ := slices.BinarySearch(sorted, first+int64(MaxSkew)+1)
		if end-i > len(best) {
			best = sorted[i:end]
		}
	}
	if len(best) <= voters/2 {
		return 0, false
	}
	return best[(len(best)-1)/2], true
}
