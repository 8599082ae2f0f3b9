package sim

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// Many histories keep every core busy.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // garbage collection otherwise takes a third of the time
	if flag.Parse(); *oneSeed != 0 {
		os.Exit(m.Run())
	}
	os.Exit(machine.Run(m))
}
