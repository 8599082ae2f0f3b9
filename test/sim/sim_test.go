package sim

import (
	"bufio"
	"cmp"
	"flag"
	"io"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
)

var (
	oneSeed   = flag.Uint64("seed", 0, "the seed that TestSeed runs, or that another test runs first")
	withTrace = flag.Bool("history", false, "print the trace")
	seedCount = flag.Int("seeds", 0, "number of seeds for TestShare (default 20; 1500 with -tags integration)")
	firstSeed = flag.Uint64("from", 1, "the first seed")
	timeLimit = flag.Duration("time", 100*time.Second, "stop TestShare after this time")
	mutant    = flag.String("mutant", "", "the rule that TestSeed disables")
)

// budget selects an amount of work for the default or the integration tier.
func budget(quick, long int) int {
	if machine.Long() {
		return long
	}
	return quick
}

// TestSeed runs one seed.
func TestSeed(t *testing.T) {
	if *oneSeed == 0 {
		t.Skip("no -seed")
	}
	replaySeed(t, Options{Mutant: *mutant})
}

// replaySeed runs the seed that -seed names.
func replaySeed(t *testing.T, o Options) {
	if *withTrace {
		out := bufio.NewWriterSize(os.Stdout, 1<<20)
		defer out.Flush()
		o.Trace = out
	}
	r := Run(*oneSeed, o)
	t.Logf("seed %d: %.1f s, sum %016x, %+v", r.Seed, float64(r.Virtual)/1e9, r.Sum, r.Stats)
	if r.Violation != nil {
		t.Fatal(r.Violation)
	}
}

// A history's fingerprint depends only on its seed, with or without tracing.
func TestSameSeedSameHistory(t *testing.T) {
	for seed := uint64(1); seed <= uint64(budget(2, 20)); seed++ {
		a, b := Run(seed, Options{}), Run(seed, Options{Trace: io.Discard})
		if a.Sum != b.Sum || a.Stats != b.Stats {
			t.Errorf("seed %d: %016x, then %016x", seed, a.Sum, b.Sum)
		}
	}
}

// TestRegressionSeeds runs every seed that has ever failed. testdata/seeds describes the faults they
// found.
func TestRegressionSeeds(t *testing.T) {
	b, err := os.ReadFile("testdata/seeds")
	if err != nil {
		t.Fatal(err)
	}
	var seeds []uint64
	for line := range strings.Lines(string(b)) {
		word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if word == "" || word[0] == '#' {
			continue
		}
		n, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		seeds = append(seeds, n)
	}
	swarm(t, seeds, Options{}, time.Time{})
}

// TestShare runs consecutive seeds. All invariants must hold, and every feature must be covered.
func TestShare(t *testing.T) {
	seeds := make([]uint64, cmp.Or(*seedCount, budget(20, 1500)))
	for i := range seeds {
		seeds[i] = *firstSeed + uint64(i)
	}
	begin := time.Now()
	stats, virtual, n := swarm(t, seeds, Options{}, begin.Add(*timeLimit))
	wall := time.Since(begin)
	t.Logf("%d seeds, %.0f simulated seconds in %s (%.0f a second)", n, float64(virtual)/1e9, wall.Round(time.Millisecond), float64(virtual)/float64(wall))
	t.Logf("%+v", stats)
	if n < 100 {
		return
	}
	for k, c := range stats.Faults {
		if c == 0 && faultKind(k) != faultCopy { // copies have plans of their own, in TestP5CopiesAreRefused
			t.Errorf("no fault of kind %s", faultNames[k])
		}
	}
	if stats.Upgrades == 0 || stats.Recoveries == 0 {
		t.Errorf("%d upgrades, %d recoveries", stats.Upgrades, stats.Recoveries)
	}
	if stats.Refused == 0 {
		t.Error("the fenced register refused nothing")
	}
	for _, c := range []struct {
		what string
		n    int
	}{
		{"confirmation rounds", stats.Rounds}, {"acknowledged requests", stats.Acked}, {"reads", stats.Reads}, {"spawns", stats.Spawns}, {"moves", stats.Moves},
		{"nodes declared down", stats.NodeDowns}, {"fences", stats.Fenced}, {"lapses seen by guardians", stats.Lapses},
		{"exits", stats.Exits}, {"elections", stats.Elections}, {"counted restarts", stats.Counted}, {"intensities exceeded", stats.Exceeded},
		{"restarts of groups", stats.Groups}, {"operations that spanned a leader change", stats.Resumed}, {"changes", stats.Changes},
		{"auto-shutdowns", stats.Shutdowns}, {"ordered starts and stops", stats.Ordered}, {"orders across levels", stats.Levels},
		{"starts of children with max_per_node", stats.Bound}, {"starts of children with a custom selector", stats.Chosen},
		{"parts of manifests", stats.Parts}, {"continuation entries", stats.Carried}, {"promoted servers", stats.Joins},
	} {
		if c.n < n/10 {
			t.Errorf("%d %s in %d seeds: too few to test them", c.n, c.what, n)
		}
	}
}

// swarm runs seeds on every core until one fails or the time is up.
func swarm(t *testing.T, seeds []uint64, o Options, until time.Time) (Stats, int64, int) {
	t.Helper()
	if *oneSeed != 0 {
		replaySeed(t, o)
	}
	var (
		mu      sync.Mutex
		total   Stats
		virtual int64
		n       int
		red     []Result
		next    atomic.Int64
		wg      sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= len(seeds) || !until.IsZero() && time.Now().After(until) {
					return
				}
				r := Run(seeds[i], o)
				mu.Lock()
				total.add(r.Stats)
				virtual += r.Virtual
				n++
				if r.Violation != nil {
					red = append(red, r)
				}
				stop := len(red) >= 8
				mu.Unlock()
				if stop {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, r := range red {
		t.Errorf("seed %d: %v\nrun it again: go test ./test/sim -run '^%s$' -seed=%[1]d -history", r.Seed, r.Violation, t.Name())
	}
	return total, virtual, n
}
