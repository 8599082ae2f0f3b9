package machine

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"
)

// SkipUnlessIntegration skips a slow test that shares its file with quick ones. A file with only slow
// tests gets the build tag instead, so that the default tier does not compile it.
func SkipUnlessIntegration(t testing.TB) {
	t.Helper()
	if !Integration {
		t.Skip("slow; run it with -tags integration")
	}
}

// Long reports whether the integration tests that are too slow for the race detector should run.
func Long() bool { return Integration && !RaceDetector }

// SkipUnlessLong is like SkipUnlessIntegration for a test that is too slow for the race detector.
func SkipUnlessLong(t testing.TB) {
	t.Helper()
	if !Long() {
		t.Skip("slow; run it with -tags integration and without -race")
	}
}

// SkipUnlessRelease skips a test that runs before a release, but not for every change.
func SkipUnlessRelease(t testing.TB) {
	t.Helper()
	if !Release {
		t.Skip("runs before a release; run it with -tags integration,release")
	}
}

// SkipUnlessTiming skips a test that judges speed in real time, or has a short lease. Such a test needs an
// idle machine, and runs before a release.
func SkipUnlessTiming(t testing.TB) {
	t.Helper()
	if !Timing {
		t.Skip("needs an idle machine; run it with -tags integration,timing")
	}
}

// Bound chooses a time bound or a lease for a test that runs in both tiers. The stage "timing" gets the tight
// value, which needs an idle machine. All other runs get the generous one.
func Bound(tight, generous time.Duration) time.Duration {
	if Timing {
		return tight
	}
	return generous
}

// FirstSeed returns the seed at which a random search begins: SUPNODE_TEST_SEED, or 1 if that is not
// set. A release must pass with 1; other seeds search for new faults.
func FirstSeed() uint64 {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SUPNODE_TEST_SEED"), "1"), 10, 64)
	if err != nil {
		panic(fmt.Sprintf("SUPNODE_TEST_SEED: %v", err))
	}
	return seed
}

// ExitIfShort skips a whole package under -short. It is meant for TestMain.
func ExitIfShort() {
	if flag.Parse(); testing.Short() {
		fmt.Println("skipped with -short")
		os.Exit(0)
	}
}

// SkipIfShort skips a test that starts a cluster or waits for a real timeout.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped with -short")
	}
}
