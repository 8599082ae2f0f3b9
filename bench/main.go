package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/bench/bareraft"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

func main() {
	log.SetFlags(log.Ltime)
	run := runBenchmark
	if bareraft.IsNode() {
		run = bareraft.Main
	} else if actors.IsNode() {
		run = actors.Main
	} else if isEcho() {
		run = runEcho
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func runBenchmark() (err error) {
	b := &bench{current: newVersion("current")}
	format := flag.String("o", "table", "output format: table or json")
	goals := flag.String("goals", "", "run the goals that match this regular expression, such as 'start|failover' (default: all but "+strings.Join(stressGoals, ", ")+")")
	compare := flag.Bool("release", true, "also measure the last release (needs the git history)")
	flag.StringVar(&b.current.supnode, "binary", "", "supnode binary for the command benchmarks (default: build it)")
	flag.DurationVar(&b.lease.TTL, "ttl", 3*time.Second, "lease_ttl; heartbeat_interval is a sixth of it")
	flag.IntVar(&b.agents, "agents", 1000, "number of agents of the goals large, subscribers and servers-n, at least 10")
	flag.IntVar(&b.actors, "actors", 1_000_000, "number of actors on those agents, more than 10,000")
	flag.StringVar(&b.profiles, "profiles", "", "directory for CPU and heap profiles of the goals start, failover, memory, bulk, large and subscribers")
	flag.BoolVar(&b.keep, "keep", false, "keep the logs and data directories of the nodes")
	flag.UintVar(&b.rounds, "rounds", 0, "rounds of each experiment; more reduce the noise (default: 1 to 12, by experiment)")
	flag.Parse()
	b.lease.H = b.lease.TTL / 6
	if *goals != "" {
		b.goals, err = regexp.Compile("^(" + *goals + ")$")
	}
	tooSmall := b.agents <= agentProcesses || b.actors <= sup.MaxCount
	if err != nil || flag.NArg() > 0 || tooSmall || *format != "table" && *format != "json" {
		flag.Usage()
		os.Exit(2)
	}
	if *compare {
		b.release = newVersion(lastRelease.Commit)
	}
	log.Print("waiting for running tests to finish")
	defer machine.Alone()()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	results, err := b.run(ctx)
	switch {
	case results == nil:
		return err
	case *format == "json":
		return errors.Join(err, results.JSON(os.Stdout))
	}
	return errors.Join(err, results.Table(os.Stdout))
}
