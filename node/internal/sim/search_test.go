package sim

import (
	"cmp"
	"flag"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

var (
	seedCount = flag.Int("seeds", 0, "number of seeds of each search (the default depends on the tier)")
	firstSeed = flag.Uint64("from", 0, "the first seed of each search (default 1, or SUPNODE_TEST_SEED in the release tier)")
)

const (
	// The integration tier runs one in integrationShare of the release tier's number of seeds.
	integrationShare = 20
	// maxFailures ends a search.
	maxFailures = 8
)

// searchSeeds returns the seeds of a search, given their numbers in the default and the release tier.
// Only the release tier takes new seeds, because a few random ones could miss what a test must cover.
func searchSeeds(quick, release int) []uint64 {
	first, n := uint64(1), quick
	switch {
	case machine.Release:
		first, n = machine.FirstSeed(), release
	case machine.Long():
		n = max(quick, release/integrationShare)
	}
	return consecutiveSeeds(cmp.Or(*firstSeed, first), cmp.Or(*seedCount, n))
}

func consecutiveSeeds(first uint64, n int) []uint64 {
	seeds := make([]uint64, n)
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	return seeds
}

// swarm runs seeds on every core, and returns the sum of their statistics and the number of histories.
func swarm(t *testing.T, seeds []uint64, o Options) (total Stats, n int) {
	t.Helper()
	if len(seeds) == 0 {
		t.Fatal("the search has no seeds")
	}
	if *oneSeed != 0 {
		replaySeed(t, o)
	}
	var (
		mu     sync.Mutex // guards total, n and failed
		failed []Result
		next   atomic.Int64
		wg     sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= len(seeds) {
					return
				}
				r := Run(seeds[i], o)
				mu.Lock()
				total.add(r.Stats)
				n++
				if r.Violation != nil {
					failed = append(failed, r)
				}
				stop := len(failed) >= maxFailures
				mu.Unlock()
				if stop {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, r := range failed {
		t.Errorf("seed %d: %v\nrun it again: go test ./node/internal/sim -run '^%s$' -seed=%[1]d -history", r.Seed, r.Violation, t.Name())
	}
	return total, n
}
