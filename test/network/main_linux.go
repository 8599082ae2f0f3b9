// Command network measures how a cluster tolerates latency, packet loss and broken links.
//
//	sudo go run ./test/network
//
// Each scenario starts three servers and an agent with TLS and eight children, every node in a new
// network namespace. It fails if a node cannot connect or a child on a healthy node is killed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

func main() {
	binary := flag.String("binary", "", "supnode binary to test (default: build it)")
	pattern := flag.String("run", "", "run only the scenarios that match this regular expression")
	count := flag.Uint("count", 1, "runs of each scenario")
	flag.Parse()
	if err := run(*binary, *pattern, *count); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(binary, pattern string, count uint) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	match, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	selected := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return !match.MatchString(s.String()) })
	if len(selected) == 0 {
		return fmt.Errorf("no scenario matches %q; choose from %v", pattern, scenarios)
	}
	if binary == "" {
		dir, err := os.MkdirTemp("", "supnode-network-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if binary, err = cluster.Build(dir, false); err != nil {
			return err
		}
	}
	if binary, err = filepath.Abs(binary); err != nil {
		return err
	}
	const row = "%-32v %7v %10v %16v  %v\n"
	fmt.Printf(row, "SCENARIO", "KILLED", "NEW TERMS", "RECOMMENDED TTL", "RESULT")
	var failures []error
	for _, s := range selected {
		for range count {
			r, err := s.run(ctx, binary)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			verdict := "ok"
			if err != nil {
				verdict, failures = "FAIL", append(failures, fmt.Errorf("%s: %w", s, err))
			}
			fmt.Printf(row, s, r.killed, r.terms, r.advice, verdict)
		}
	}
	return errors.Join(failures...)
}
