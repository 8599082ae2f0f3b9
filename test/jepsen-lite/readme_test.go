package main

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/expect"
)

// TestReadmeChaosRun in test/docs runs the command, but only with one seed and at this machine's speed.
func TestReadmeCommandSuitsSlowMachines(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../README.md")
	expect.NoError(t, err)
	_, rest, _ := strings.Cut(string(readme), "\ngo run ./test/jepsen-lite ")
	args, _, _ := strings.Cut(rest, "\n")
	o, err := parse(strings.Fields(args), io.Discard)
	expect.NoError(t, err)
	if o.rounds == 0 {
		t.Errorf("%q: without --rounds, the time can end before each fault was injected", args)
	}
	if o.ttl < 3*time.Second {
		t.Errorf("%q: a lease of %v expires without a fault on a busy machine", args, o.ttl)
	}
}
