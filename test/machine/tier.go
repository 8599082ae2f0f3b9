package machine

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"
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

// FirstSeed returns the seed at which a random search begins: SUPNODE_TEST_SEED, or 1 if that is not
// set. `.ci/run release` sets a new one for each run, and prints it.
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
