package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"regexp"
	"strconv"
)

var (
	plainDeployCPU     = define("app", "Plain Podman: CPU of 4 pulls and starts", "s", nil)
	commandsIdleWrites = define("app", "Commands only: idle disk writes a day", "MiB", nil)

	// appMetrics has the rows by the units under which BenchmarkReadmeApp reports them.
	appMetrics = map[string]*metric{
		"plain-cpu":            plainDeployCPU,
		"commands-idle-writes": commandsIdleWrites,
		"commands-idle-cpu":    define("app", "Commands only: idle CPU", "%", nil),
		"deploy-calls":         define("app", "App: Podman calls of the first deploy", "", atMost(25)),
		"deploy-cpu":           define("app", "App: CPU of the first deploy", "s", ratio(1.5, "Podman", sum(plainDeployCPU))),
		"app-idle-writes":      define("app", "App: idle disk writes a day", "MiB", ratio(1.2, "commands", sum(commandsIdleWrites))),
		"app-idle-cpu":         define("app", "App: idle CPU", "%", nil),
	}

	skipReason = regexp.MustCompile(`\.go:\d+: (needs .*)`)
)

// readmeApp measures the README's app. It runs a Go benchmark, because containers need the sandbox of the tests.
func (b *bench) readmeApp(ctx context.Context, v *version) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-v", "-vet=off", "-tags=integration", "-run=^$", "-bench=ReadmeApp",
		"-benchtime=1x", "./test/e2e/containers")
	cmd.Env = append(os.Environ(), "BENCH_BINARY="+v.supnode, "TMPDIR="+b.dir) // this process holds the tests' lock in its own TMPDIR
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	if reason := skipReason.FindSubmatch(out); reason != nil {
		log.Printf("skipped: %s", reason[1])
		return nil
	}
	for unit, m := range appMetrics {
		match := regexp.MustCompile(`([\d.]+) ` + unit).FindSubmatch(out)
		if match == nil {
			return fmt.Errorf("the benchmark did not report %s:\n%s", unit, out)
		}
		value, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			return err
		}
		v.add(m, value)
	}
	return nil
}
