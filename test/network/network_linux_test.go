package main

import (
	"os"
	"testing"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

func TestMain(m *testing.M) {
	machine.Parallel = 4
	os.Exit(machine.Run(m))
}

func TestScenarios(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	probe, err := newNetwork(1)
	if err != nil {
		t.Skip(err)
	}
	probe.close()
	binary, err := cluster.Build(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		tooSlow := s.ttl == defaultTTL && s.rtt >= 100*time.Millisecond
		if tooSlow && s.name != "connect" {
			continue // supnode warns about these settings and promises nothing under faults
		}
		t.Run(s.String(), func(t *testing.T) {
			if s.rtt != 0 && s.rtt != 150*time.Millisecond && !machine.Long() {
				t.Skip("set SUPNODE_TEST_LONG")
			}
			t.Parallel()
			r, err := s.run(t.Context(), binary)
			if err != nil {
				t.Fatal(err)
			}
			if tooSlow && r.advice == "-" {
				t.Error("the agent did not recommend a longer lease")
			}
		})
	}
}
