package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/nomad"
	"github.com/supnode/supnode/bench/report"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

const (
	// isolation is the longest random pause before an isolated commit or crash.
	isolation = 40 * time.Millisecond
	// roundTimeout bounds one round of an experiment.
	roundTimeout = time.Hour
)

// bench is one run of the benchmark.
type bench struct {
	goals    *regexp.Regexp // nil selects all but stressGoals
	lease    history.Timing
	agents   int
	actors   int
	profiles string
	keep     bool
	rounds   uint // of each experiment, or 0

	dir        string
	child      string // path of the journal program
	slowStart  string // path of the program of that name
	current    *version
	release    *version // nil without a comparison
	protoactor *protoactor
}

// runFunc runs one round of an experiment and adds its samples to a version.
type runFunc func(context.Context, *version) error

type experiment struct {
	goals   string // the goals that need it, separated by spaces
	name    string
	rounds  int
	compare bool // also run the release, in alternating rounds
	run     runFunc
}

func (b *bench) experiments() []experiment {
	type a = actorCluster
	type c = commandCluster
	type s = smallCluster
	const kill, term = syscall.SIGKILL, syscall.SIGTERM
	half := max(1, runtime.NumCPU()/2)
	limits := func(ctx context.Context, _ *version) error { return errors.Join(b.measureDisk(), b.measureRaft(ctx)) }
	return []experiment{
		{"restart start commands", "disk and Raft", 1, false, limits},
		{"restart", "actor restarts", 4, true, b.withActors(0, (*a).crashes)},
		{"start", "actor starts", 7, true, b.withActors(0, (*a).startChildren, (*a).manifests)},
		{"commands", "command starts", 4, true, b.withCommands("loopback", (*c).manifests, (*c).crashes)},
		{"failover freeze leave", "follower killed, 1,000 actors", 11, true, b.failover(followerKill1k, 1000, follower, kill)},
		{"failover", "leader killed, 1,000 actors", 11, true, b.failover(leaderKill1k, 1000, leader, kill)},
		{"leave", "graceful leave", 11, true, b.failover(leave, 1000, follower, term)},
		{"failover", "follower killed, 10,000 actors", 7, true, b.failover(followerKill10k, 10_000, follower, kill)},
		{"failover", "leader killed, 10,000 actors", 7, true, b.failover(leaderKill10k, 10_000, leader, kill)},
		{"failover", "follower killed, 100,000 actors", 5, true, b.failover(followerKill100k, 100_000, follower, kill)},
		{"failover", "leader killed, 100,000 actors", 5, true, b.failover(leaderKill100k, 100_000, leader, kill)},
		{"freeze", "follower frozen", 3, true, b.failover(followerFreeze, 1000, follower, syscall.SIGSTOP)},
		{"freeze", "leader frozen", 3, true, b.failover(leaderFreeze, 1000, leader, syscall.SIGSTOP)},
		{"memory", "memory", 5, true, b.withActors(0, (*a).memory)},
		{"messages", "local messages", 8, true, b.withActors(0, (*a).localMessages)},
		{"messages", "remote messages", 8, true, b.withActors(0, (*a).remoteMessages)},
		{"bulk", "bulk operations", 5, true, b.bulk(0, bulkAllCores)},
		{"bulk", "bulk operations on half of the cores", 1, false, b.bulk(half, bulkHalfCores)},
		{"checkpoints", "checkpoints", 1, true, b.withActors(0, (*a).checkpoints)},
		{"commands", "command failover", 2, true, b.withCommands("loopback", (*c).startChildren, (*c).fastFailovers)},
		{"commands", "command failover by lease", 1, false, b.withCommands("off", (*c).leaseFailovers)},
		{"nomad nomad-start", "first starts, Nomad", 5, false, b.measureNomad(startOnly)},
		{"nomad nomad-start", "first starts, supnode", 5, true, b.measureSupnode(startOnly)},
		{"nomad", "Nomad", 1, false, b.measureNomad(wholeComparison)},
		{"nomad", "supnode under the same load", 1, true, b.measureSupnode(wholeComparison)},
		{"app", "the README's app", 1, true, b.readmeApp},
		{"silence", "silent follower", 12, true, b.silence(false)},
		{"silence", "silent follower, short lease", 8, false, b.silence(true)},
		{"nomad-silence", "silent follower, Nomad", 8, false, b.nomadSilence(nomad.Default, 20*time.Second, nomadDefaultSilence)},
		{"nomad-silence", "silent follower, tuned Nomad", 8, false, b.nomadSilence(nomad.Tuned, 2*time.Second, nomadTunedSilence)},
		{"schedules", "schedules", 1, false, b.withCommands("loopback", (*c).schedulesIdle, (*c).schedulesDue)},
		{"bundles", "bundles", 1, false, b.withCommands("loopback", (*c).bundles)},
		{"bundles", "restarts with a bundle", 1, false, b.withCommands("loopback", (*c).bundleCrashes)},
		{"in-place", "restarts in place", 1, false, b.withCommands("loopback", (*c).restartsInPlace)},
		{"apps", "one app among 3 and among 300", 1, false, b.appCosts},
		{"short-lease", "shortest lease", 1, false, b.shortestLease},
		{"servers servers-250", "servers with 250 agents", 1, true, b.measureServers(servers250, 250)},
		{"servers servers-500", "servers with 500 agents", 1, true, b.measureServers(servers500, 500)},
		{"servers servers-1000", "servers with 1,000 agents", 1, true, b.measureServers(servers1k, 1000)},
		{"servers servers-1000", "TLS echo", 1, false, b.measureEcho},
		{"servers servers-2000", "servers with 2,000 agents", 1, true, b.measureServers(servers2k, 2000)},
		{"servers-n", "servers with the given number of agents", 1, true, b.measureServers(serversN, b.agents)},
		{"servers-mixed", "servers with 1,000 agents of the other version", 1, true, b.measureMixed},
		{"servers-cold", "leader killed after restarts of the followers", 1, true, b.measureColdCrash},
		{"servers-restart", "restart of a server with many actors", 1, true, b.measureRestart},
		{"large", "large cluster", 1, true, b.largeCluster},
		{"overload", "bulk start under a CPU limit", 1, true, b.withActors(0, (*a).overload)},
		{"subscribers", "agents that follow the events", 1, true, b.withActors(0, (*a).subscribers)},
		{"goroutines", "computing goroutines", 1, false, b.goroutines},
		{"recovery recovery-starts", "slow starts after a power cut", 1, true, b.slowStarts(afterPowerCut, (*s).cutPower)},
		{"recovery recovery-starts", "slow starts after a pause", 1, true, b.slowStarts(afterPause, (*s).pauseServers)},
		{"recovery recovery-starts", "slow starts after a partition", 1, true, b.slowStarts(afterPartition, (*s).partition)},
		{"recovery recovery-starts", "slow starts in a group restart", 1, true, b.slowStarts(afterGroupRestart, (*s).restartGroup)},
		{"recovery recovery-headroom", "least headroom of the servers", 1, true, b.leastHeadroom},
	}
}

// codes are other names of the goals.
var codes = map[string][]string{
	"restart": {"G1"}, "start": {"G2"}, "failover": {"G3", "G4"}, "freeze": {"G5"}, "leave": {"G6"}, "memory": {"G7"},
	"large": {"G8", "G11"}, "messages": {"G9", "G10"}, "bulk": {"G13"}, "commands": {"G14"},
}

// stressGoals take ten minutes or saturate the machine, so they run only on request.
var stressGoals = []string{
	"apps", "nomad-silence", "short-lease", "large", "overload", "subscribers", "goroutines",
	"servers-n", "servers-mixed", "servers-cold", "servers-restart", "recovery", "recovery-starts", "recovery-headroom",
}

func (b *bench) selected(goals string) bool {
	return slices.ContainsFunc(strings.Fields(goals), func(goal string) bool {
		if b.goals == nil {
			return !slices.Contains(stressGoals, goal)
		}
		return b.goals.MatchString(goal) || slices.ContainsFunc(codes[goal], b.goals.MatchString)
	})
}

// run runs the selected experiments. If some fail, it still returns the results of the others.
func (b *bench) run(ctx context.Context) (_ *report.Report, err error) {
	experiments := slices.DeleteFunc(b.experiments(), func(e experiment) bool { return !b.selected(e.goals) })
	if len(experiments) == 0 {
		return nil, errors.New("-goals matches no goal; see bench/doc.go")
	}
	dir, err := os.MkdirTemp("", "supnode-bench-")
	if err != nil {
		return nil, err
	}
	if b.keep {
		log.Print("keeping files in ", dir)
	} else {
		defer os.RemoveAll(dir)
	}
	// Program paths are compared with those in /proc, which contain no symbolic links.
	if b.dir, err = filepath.EvalSymlinks(dir); err != nil {
		return nil, err
	}
	machine := report.ThisMachine(dir)
	log.Print("building")
	if err := b.build(ctx); err != nil {
		return nil, err
	}
	if b.selected("messages") {
		b.protoactor = b.startProtoactor(ctx)
	}
	began := time.Now()
	for _, e := range experiments {
		if ctx.Err() == nil {
			err = errors.Join(err, b.runExperiment(ctx, e))
		}
	}
	machine.LoadAfter, machine.Seconds = report.Load(), int(time.Since(began).Seconds())
	results := &report.Report{Machine: machine, Rows: b.rows()}
	if b.release != nil {
		results.Release = lastRelease.Commit
	}
	return results, errors.Join(err, b.protoactor.close())
}

func (b *bench) runExperiment(ctx context.Context, e experiment) error {
	log.Print(e.name)
	versions := []*version{b.current}
	if e.compare && b.release != nil {
		versions = append(versions, b.release)
	}
	if b.rounds > 0 {
		e.rounds = int(b.rounds)
	}
	var order []*version
	for range e.rounds {
		order = append(order, versions...)
		slices.Reverse(versions) // so that neither version always runs first
	}
	for _, v := range order {
		ctx, cancel := context.WithTimeout(ctx, roundTimeout)
		err := e.run(ctx, v)
		cancel()
		if err != nil {
			return fmt.Errorf("%s (%s): %w", e.name, v.name, err)
		}
	}
	return nil
}
