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
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
	"github.com/supnode/supnode/test/machine"
)

var (
	seed     = flag.Uint64("seed", 1, "seed for the timing and targets of faults; 0 means random")
	keep     = flag.String("keep", defaultKeep, "directory for the evidence of failed runs")
	ttl      = flag.Duration("ttl", machine.Bound(time.Second, machine.Lease), "lease_ttl; the heartbeat is a tenth of it")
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
	// Several clusters saturate two cores. They would lose short leases, and under gVisor their children would tick
	// too seldom to count as running.
	if machine.Timing || machine.UnderGVisor() {
		machine.Parallel = 1
	}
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

// setting returns the options of a test's cluster, and a context that ends if one of its nodes exits by itself.
func setting(t testing.TB, failover string, proxied bool) (context.Context, rounds.Options) {
	needsProcesses(t)
	abort := await.Abortable(t)
	o := rounds.Options{
		Binary: programs.Binary, Child: programs.Child, Seed: *seed, Timing: history.Timing{H: *ttl / 10, TTL: *ttl}, FastFailover: failover,
		Proxied: proxied, Quiet: quiet, Log: t.Logf,
		Churn: *ttl * 15 / 100, // a longer fault costs no more CPU time
		// A stall of the shared disk would be a second fault, to which the leader reacts by resigning.
		TempDir: machine.MemoryDir(),
		OnExit: func(exit *cluster.ExitError) {
			const fencedTooLate = 70 // the status of a node that could not fence in time (A3)
			if !exit.Paused || exit.State.ExitCode() != fencedTooLate {
				abort(exit)
			}
		},
	}
	tags := "integration"
	if machine.Timing {
		tags += ",timing"
	}
	o.Rerun = fmt.Sprintf("go test -tags %s ./test/jepsen-lite -run '^%s$' -seed %d -ttl %v", tags, t.Name(), *seed, *ttl)
	return await.Context(t), o
}

// requireClean fails the test unless the result is clean.
func requireClean(t *testing.T, res rounds.Result) {
	t.Helper()
	if err := verdict(res, machine.Timing); err != nil {
		t.Errorf("%v\n%s", err, res)
	} else {
		t.Logf("\n%s", res)
	}
}

// verdict is stricter than the command, which accepts a check that was excused because of load. A long lease
// outlasts any load, so only a delay is excused then, and not even that if the test judges timing.
func verdict(res rounds.Result, timing bool) error {
	if !res.OK() {
		return errors.New("the run failed")
	}
	if !timing {
		if stops := res.Report.Excused(check.Disruption); len(stops) > 0 {
			return fmt.Errorf("load does not excuse these with a long lease:\n%s", strings.Join(stops, "\n"))
		}
		return nil
	}
	excused := res.Report.Excused(check.Disruption, check.Delay)
	if res.Repeats > 0 {
		excused = append(excused, fmt.Sprintf("%d rounds found no running child on their victims", res.Repeats))
	}
	if len(excused) > 0 {
		return fmt.Errorf("the machine was busy, so these checks decided nothing; run the test again on an idle machine:\n%s",
			strings.Join(excused, "\n"))
	}
	return nil
}

func runFaults(t *testing.T, failover string, proxied bool, names ...string) {
	var faults []nemesis.Fault
	for _, n := range names {
		faults = append(faults, nemesis.Named(n))
	}
	ctx, o := setting(t, failover, proxied)
	if o.Disks = faults[0].Disks; o.Disks {
		if err := cluster.CheckDisks(); errors.Is(err, machine.ErrNoDisk) {
			t.Skip(err)
		} else if err != nil {
			t.Fatal(err)
		}
	}
	o.Keeper = faults[0].Keeper
	if faults[0].Released {
		o.Released = programs.Released
	}
	r := rand.New(rand.NewPCG(*seed, 2))
	r.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	requireClean(t, rounds.Block(ctx, o, *keep, slices.Values(faults)))
}

func needsProcesses(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
}

// Each fault has its own cluster, so that the waits for their leases overlap.
func TestEssentialFaults(t *testing.T) {
	t.Parallel()
	for _, fault := range essential {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			runFaults(t, "off", true, fault)
		})
	}
}

// Kills, with refused connections as proof of death, and with leases alone.
var kills = []string{"kill-follower", "kill-leader", "kill-leader-and-successor", "kill-all", "restart-any", "kill-guardian-any", "term-follower", "term-leader"}

// stage starts a cluster for one test.
func stage(t *testing.T, failover string, proxied bool) (*rounds.Stage, context.Context) {
	t.Helper()
	ctx, o := setting(t, failover, proxied)
	ctx, cancel := context.WithTimeout(ctx, 2*await.Timeout)
	t.Cleanup(cancel)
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
	requireClean(t, res)
	return res
}
