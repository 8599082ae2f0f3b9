package harness

import (
	"os"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// envSandbox holds the path of supnode in a test binary that runs inside a sandbox.
const envSandbox = "SUPNODE_TEST_SANDBOX"

// Main runs the tests of a package that starts real nodes, and returns the exit status for TestMain.
// It skips the package with -short.
func Main(m *testing.M) int {
	machine.ExitIfShort()
	if os.Getenv(envSandbox) != "" {
		return m.Run() // the parent process holds the share of the machine
	}
	return machine.Run(m)
}

// Supnode returns the path of the current supnode binary, which it builds once for all tests.
func Supnode(t testing.TB) string {
	t.Helper()
	if path := os.Getenv(envSandbox); path != "" {
		return path
	}
	return machine.Program(t, "cmd/supnode")
}
