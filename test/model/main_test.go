package model

import (
	"os"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.ExitIfShort() // the coverage checks need a full search
	machine.CollectLessOften()
	os.Exit(m.Run())
}
