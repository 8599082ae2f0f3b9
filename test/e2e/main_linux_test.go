//go:build integration

package e2e

import (
	"fmt"
	"os"
	"testing"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/internal/testenv/testcluster"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// The test binary also runs as a web server and as a node with actors.
func TestMain(m *testing.M) {
	switch {
	case os.Getenv("ROLE") == "web":
		serveWeb()
	case actors.IsNode():
		if err := actors.Main(); err != nil {
			fmt.Fprintln(os.Stderr, "a node of actors:", err)
			os.Exit(1)
		}
	default:
		machine.Parallel = 5 // nearly every test has its own cluster
		testcluster.Strict{Lease: machine.Lease, Abortable: await.Abortable}.Enforce()
		os.Exit(harness.Main(m))
	}
}
