package model

import (
	"flag"
	"os"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// TestMain fixes the seed, so that failures are caused by code changes. Use -rapid.seed=N and
// -rapid.checks=N to search other histories.
func TestMain(m *testing.M) {
	machine.ExitIfShort() // the coverage checks need a full search
	if f := flag.Lookup("rapid.seed"); f.Value.String() == f.DefValue {
		if err := flag.Set("rapid.seed", "10"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}
