package supnode_test

import (
	"flag"
	"testing"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/test/machine"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	supnode.Guard()
	machine.Share()
	if flag.Parse(); testing.Short() && flag.Lookup("test.skip").Value.String() == "" {
		_ = flag.Set("test.skip", "^Example") // each starts a node, and examples cannot skip themselves
	}
	goleak.VerifyTestMain(m)
}
