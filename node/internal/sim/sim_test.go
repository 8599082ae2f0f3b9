package sim

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

var (
	oneSeed   = flag.Uint64("seed", 0, "the seed that TestSeed runs, or that another test runs first")
	withTrace = flag.Bool("history", false, "print the trace")
	mutant    = flag.String("mutant", "", "the rule that TestSeed disables")
)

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
	for _, seed := range searchSeeds(2, 20) {
		a, b := Run(seed, Options{}), Run(seed, Options{Trace: io.Discard})
		if a.Sum != b.Sum || a.Stats != b.Stats {
			t.Errorf("seed %d: %016x, then %016x; run it again with -from=%[1]d", seed, a.Sum, b.Sum)
		}
	}
}

// TestRegressionSeeds runs every seed that has ever failed. testdata/seeds describes the faults they
// found.
func TestRegressionSeeds(t *testing.T) {
	machine.SkipUnlessIntegration(t)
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
	swarm(t, seeds, Options{})
}

// TestShare runs consecutive seeds. All invariants must hold, and every feature must be covered. Any range
// of seeds can be short of a rare event, so the search adds a bounded number of seeds until it has them all.
func TestShare(t *testing.T) {
	const batch, maxExtraSeeds = 10, 1000
	seeds := searchSeeds(20, 1500)
	least := max(1, len(seeds)/10)
	stats, n := swarm(t, seeds, Options{})
	for !t.Failed() && len(coverageGaps(stats, least)) > 0 {
		if n >= len(seeds)+maxExtraSeeds {
			t.Fatalf("%d seeds from %d cover too little: %q", n, seeds[0], coverageGaps(stats, least))
		}
		more, _ := swarm(t, consecutiveSeeds(seeds[0]+uint64(n), batch), Options{})
		stats.add(more)
		n += batch
		if machine.Release { // a long search must reach the rate, and not only the count
			least = n / 10
		}
	}
	t.Logf("%d seeds from %d: %+v", n, seeds[0], stats)
}

// coverageGaps lists the faults that never occurred, and the events that occurred fewer than least times.
func coverageGaps(stats Stats, least int) (gaps []string) {
	for k, c := range stats.Faults {
		// Copies and crashes have plans of their own, in TestP5CopiesAreRefused and TestCrashesOfNodes.
		if c == 0 && faultKind(k) != faultCopy && faultKind(k) != faultCrash {
			gaps = append(gaps, "no fault of kind "+faultNames[k])
		}
	}
	if stats.Upgrades == 0 || stats.Recoveries == 0 {
		gaps = append(gaps, fmt.Sprintf("%d upgrades, %d recoveries", stats.Upgrades, stats.Recoveries))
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
		if c.n < least {
			gaps = append(gaps, fmt.Sprintf("%d %s", c.n, c.what))
		}
	}
	return gaps
}

// A Go child can write once more when its node resumes after the lease. That is rare in the plans of TestShare.
func TestFencedRegisterRefusesStaleWrites(t *testing.T) {
	longPauses := rough(every{faultPause: 1000}, func(p *Plan) { p.Plain, p.Edge, p.GoShare, p.Long = 3, true, 100, 3*second })
	stats, n := swarm(t, searchSeeds(5, 50), Options{Tune: longPauses})
	t.Logf("%d refused writes in %d histories", stats.Refused, n)
	if stats.Refused == 0 {
		t.Error("the fenced register refused nothing")
	}
}
