package machine

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// Long reports whether long searches and slow end-to-end tests should run. It is an environment
// variable because `go test ./...` rejects a flag that some packages do not define.
func Long() bool { return os.Getenv("SUPNODE_TEST_LONG") != "" }

// SkipUnlessLong skips a test that is too slow for every run. CI runs it.
func SkipUnlessLong(t testing.TB) {
	t.Helper()
	if !Long() {
		t.Skip("slow; set SUPNODE_TEST_LONG=1 to run it")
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
