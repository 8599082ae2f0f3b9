// Package property is an implementation detail that runs rapid's property tests with a fixed seed, so
// that a test fails only because the code changed. To search with a fresh seed, pass -rapid.seed=0 or
// set RAPID_SEED=0.
package property

import (
	"flag"
	"os"
	"testing"

	"pgregory.net/rapid"
)

const defaultSeed = "10"

// The command line is parsed after init, so -rapid.seed overrides the default.
func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", defaultSeed); err != nil {
		panic(err)
	}
}

// Check is rapid.Check with the fixed seed.
func Check(t *testing.T, prop func(*rapid.T)) {
	t.Helper()
	rapid.Check(t, prop)
}

// Repeat calls Check until covered reports true, at most rounds times. Each round tries new cases.
func Repeat(t *testing.T, rounds int, prop func(*rapid.T), covered func() bool) {
	t.Helper()
	defer func() {
		if t.Failed() { // rapid prints the seed of the failed case, which begins other rounds than these
			t.Logf("to repeat the same rounds, set RAPID_SEED=%s", flag.Lookup("rapid.seed").Value)
		}
	}()
	for round := 0; round < rounds && !t.Failed() && !covered(); round++ {
		Check(t, func(rt *rapid.T) {
			for range round { // all rounds have the same seed, so each starts later in its stream
				rapid.Uint64().Draw(rt, "skipped")
			}
			prop(rt)
		})
	}
}
