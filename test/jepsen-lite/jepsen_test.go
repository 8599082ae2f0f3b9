package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
	"github.com/supnode/supnode/test/machine"
)

var (
	seed     = flag.Uint64("seed", 1, "seed for the timing and targets of faults; 0 means random")
	keep     = flag.String("keep", defaultKeep, "directory for the evidence of failed runs")
	ttl      = flag.Duration("ttl", 0, "lease_ttl; the heartbeat is a tenth of it; 0 = 1s, and more on a busy machine")
	binary   = flag.String("binary", "", "supnode binary to test (built from source)")
	race     = flag.Bool("race-binary", false, "build supnode with the race detector")
	programs rounds.Programs
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *seed == 0 {
		*seed = rand.Uint64() >> 32
	}
	var err error
	if !testing.Short() {
		programs, err = rounds.Build(*binary, *race)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("seed", *seed)
	machine.Parallel = 1 // several clusters saturate two cores and lose their short leases
	status := machine.Run(m)
	programs.Remove()
	if err := goleak.Find(); err != nil && status == 0 {
		fmt.Fprintln(os.Stderr, "the harness leaks:", err)
		status = 1
	}
	os.Exit(status)
}

// quiet is the length of the stability check under go test. The command uses more than W.
const quiet = 500 * time.Millisecond

// leaseTTL returns a lease TTL that a node on this machine can renew in time.
func leaseTTL() time.Duration {
	if *ttl != 0 {
		return *ttl
	}
	return machine.Stretch(time.Second)
}

func setting(t *testing.T, failover string, proxied bool) rounds.Options {
	needsProcesses(t)
	ttl := leaseTTL()
	return rounds.Options{
		Binary: programs.Binary, Child: programs.Child, Seed: *seed, Timing: history.Timing{H: ttl / 10, TTL: ttl}, FastFailover: failover,
		Proxied: proxied, Quiet: quiet, Log: t.Logf,
		// A stall of the shared disk would be a second fault, to which the leader reacts by resigning.
		TempDir: machine.MemoryDir(),
		Rerun:   fmt.Sprintf("go test -tags integration ./test/jepsen-lite -run '^%s$' -seed %d -ttl %v", t.Name(), *seed, ttl),
	}
}

func runFaults(t *testing.T, failover string, proxied bool, names ...string) {
	var faults []nemesis.Fault
	for _, n := range names {
		faults = append(faults, nemesis.Named(n))
	}
	o := setting(t, failover, proxied)
	if o.Disks = faults[0].Disks; o.Disks {
		if err := cluster.CheckDisks(); errors.Is(err, machine.ErrNoDisk) {
			t.Skip(err)
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if faults[0].Released {
		o.Released = programs.Released
	}
	r := rand.New(rand.NewPCG(*seed, 2))
	r.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	res := rounds.Block(t.Context(), o, *keep, slices.Values(faults))
	if !res.OK() {
		t.Fatalf("\n%s", res)
	}
	t.Logf("\n%s", res)
}

func needsProcesses(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
}

func TestEssentialFaults(t *testing.T) {
	t.Parallel()
	runFaults(t, "off", true, essential...)
}

// Kills, with refused connections as proof of death, and with leases alone.
var kills = []string{"kill-follower", "kill-leader", "kill-leader-and-successor", "kill-all", "restart-any", "kill-guardian-any", "term-follower", "term-leader"}

// stage starts a cluster for one test.
func stage(t *testing.T, failover string, proxied bool) (*rounds.Stage, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	o := setting(t, failover, proxied)
	dir, err := os.MkdirTemp(o.TempDir, "jepsen-lite-cluster-")
	expect.NoError(t, err)
	t.Cleanup(func() { expect.NoError(t, os.RemoveAll(dir)) })
	o.Dir = dir
	s, err := rounds.Open(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		if h := s.Abandon(); len(h.Streams) > 0 { // otherwise verify saved it
			dir := filepath.Join(*keep, fmt.Sprintf("%d-%s", s.Seed, filepath.Base(t.Name())))
			t.Logf("evidence kept in %s (%v)", dir, s.Keep(dir, h, "the test was aborted\n"))
		}
	})
	return s, ctx
}

// verify stops the cluster and checks these invariants.
func verify(t *testing.T, ctx context.Context, s *rounds.Stage, invariants ...string) rounds.Result {
	t.Helper()
	res := s.Check(ctx, *keep, invariants...)
	if !res.OK() {
		t.Errorf("\n%s", res)
	} else {
		t.Logf("\n%s", res)
	}
	return res
}
