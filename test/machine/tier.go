package machine

import (
	"flag"
	"fmt"
	"os"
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

// Long reports whether long searches should run. They belong to the integration tier, but would take
// hours under the race detector.
func Long() bool { return Integration && !RaceDetector }

// SkipUnlessLong is like SkipUnlessIntegration for a test that is too slow for the race detector.
func SkipUnlessLong(t testing.TB) {
	t.Helper()
	if !Long() {
		t.Skip("slow; run it with -tags integration and without -race")
	}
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
