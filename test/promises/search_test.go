package promises

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

var (
	from    = flag.Uint64("from", machine.FirstSeed(), "the first seed")
	seeds   = flag.Uint64("seeds", defaultSeeds(), "the number of stories")
	shrinks = flag.Int("shrinks", 20, "how many stories to shrink for each kind of harm")
	explain = flag.Bool("explain", false, "print what happens in each shrunk story")
)

// defaultSeeds returns the number of stories in the default tier, in the integration tier, or before a release.
func defaultSeeds() uint64 {
	switch {
	case machine.RaceDetector:
		return 20
	case machine.Release:
		return 10_000
	case machine.Integration:
		return 1000
	}
	return 100
}

func silent(string, ...any) {}

func shrink(s story, h harm) story {
	for again := true; again; {
		again = false
		for _, simpler := range s.simpler() {
			if got, _ := play(simpler, silent); got != nil && *got == h {
				s, again = simpler, true
				break
			}
		}
	}
	return s
}

var numbers = regexp.MustCompile(`[0-9][0-9ms]*`)

// TestStoriesThatOnceDidHarm plays the rarest findings of long searches.
func TestStoriesThatOnceDidHarm(t *testing.T) {
	seeds := []uint64{
		404721, 406367, 408656, 419856, 429231, 440486, 442469, 444911, 501093, 543191, 548016, 639005, 646871, 648224,
		738039,
	}
	for _, seed := range seeds {
		if h, _ := play(drawStory(seed), silent); h != nil {
			t.Errorf("story %d breaks promise %s: %s", seed, h.promise, h.what)
		}
	}
}

func TestPromises(t *testing.T) {
	counts, examples := map[harm]int{}, map[harm]map[string]string{}
	var entries uint64
	for seed := *from; seed < *from+*seeds; seed++ {
		s := drawStory(seed)
		h, n := play(s, silent)
		if entries += n; h == nil {
			continue
		}
		if counts[*h]++; counts[*h] > *shrinks {
			continue
		}
		s = shrink(s, *h)
		if *explain {
			play(s, t.Logf)
		}
		if examples[*h] == nil {
			examples[*h] = map[string]string{}
		}
		shape := numbers.ReplaceAllString(s.String(), "N")
		examples[*h][shape] = cmp.Or(examples[*h][shape], fmt.Sprintf("seed %d: %s", seed, strings.ReplaceAll(s.String(), "\n", " | ")))
	}
	t.Logf("%d stories, %d entries", *seeds, entries)
	for _, h := range slices.SortedFunc(maps.Keys(counts), func(a, b harm) int { return cmp.Compare(a.promise+a.what, b.promise+b.what) }) {
		stories := slices.SortedFunc(maps.Values(examples[h]), func(a, b string) int { return cmp.Compare(len(a), len(b)) })
		t.Errorf("%s\n%s, in %d stories\n%s", h.promise, h.what, counts[h], strings.Join(stories, "\n"))
	}
}
