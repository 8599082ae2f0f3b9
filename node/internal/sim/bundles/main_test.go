package bundles

import (
	"os"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.CollectLessOften()
	os.Exit(m.Run())
}
