package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
)

// defaultKeep is the directory for evidence. Each user has one, because only its creator can write to it.
var defaultKeep = filepath.Join(os.TempDir(), fmt.Sprintf("jepsen-lite-red-%d", os.Geteuid()))

// Limits of the options.
const (
	minTime, maxTime = 10 * time.Second, 24 * time.Hour
	maxRounds        = 1000
	minTTL, maxTTL   = time.Second, history.MaxTTL // shorter leases expire without a fault on a busy machine
	defaultTime      = time.Minute
)

// options holds the parsed command line.
type options struct {
	time      time.Duration
	rounds    int // of each fault; 0 = as many as there is time for
	faults    []nemesis.Fault
	scenarios []rounds.Scenario
	all       bool // --faults all
	named     bool // the faults were named, one by one
	failover  []string
	seed      uint64
	nodes     int
	ttl       time.Duration
	binary    string
	released  string
	race      bool
	keep      string
	page      string
	log       string
	verbose   bool
	again     string   // the command that reproduces the run
	kept      []string // directories of histories to check again

	app *app.Options // nil unless the workload is app or compose
}

// errHelp means that help was requested and printed.
var errHelp = errors.New("help")

// parse parses and validates the command line.
func parse(args []string, out io.Writer) (o options, err error) {
	var workload, faults, failover string
	var hold time.Duration
	fs := flag.NewFlagSet("jepsen-lite", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	fs.StringVar(&workload, "workload", "children", "children, app (the README's web app and database) or compose (the same as a Compose project)")
	fs.DurationVar(&hold, "hold", 0, "how long each fault of app or compose lasts (random)")
	fs.DurationVar(&o.time, "time", defaultTime, "duration; scenarios and essential faults always run to the end")
	fs.StringVar(&faults, "faults", "all", "comma-separated names, prefixes (pause) or patterns (*-leader)")
	fs.Uint64Var(&o.seed, "seed", rand.Uint64()>>32, "seed for the order, timing and targets of faults (random)")
	fs.IntVar(&o.nodes, "nodes", 3, "initial cluster size: 3 or 5")
	fs.IntVar(&o.rounds, "rounds", 0, "run each fault this many times on its own cluster, instead of --time")
	fs.StringVar(&failover, "failover", "loopback,off", "fast_failover settings to alternate between")
	fs.DurationVar(&o.ttl, "ttl", time.Second, "lease_ttl; the heartbeat is a tenth of it")
	fs.StringVar(&o.binary, "binary", "", "supnode binary to test (built from source)")
	fs.StringVar(&o.released, "released", "", "released binary to upgrade from (built from git history)")
	fs.BoolVar(&o.race, "race", false, "build supnode with the race detector")
	fs.StringVar(&o.page, "page", filepath.Join(os.TempDir(), "jepsen-lite.html"), "path of the HTML report")
	fs.StringVar(&o.keep, "keep", defaultKeep, "directory for the evidence of failed runs")
	fs.StringVar(&o.log, "log", "info", "log level of the nodes")
	fs.BoolVar(&o.verbose, "v", false, "log every action")
	for len(args) > 0 { // flags may also follow directories
		if err := fs.Parse(args); errors.Is(err, flag.ErrHelp) {
			help(out, fs)
			return o, errHelp
		} else if err != nil {
			return o, err
		}
		if args = fs.Args(); len(args) > 0 {
			o.kept, args = append(o.kept, args[0]), args[1:]
		}
	}
	set := map[string]bool{}
	o.again = "go run ./test/jepsen-lite"
	fs.Visit(func(f *flag.Flag) {
		if set[f.Name] = true; !slices.Contains([]string{"seed", "page", "keep", "v"}, f.Name) {
			o.again += fmt.Sprintf(" --%s=%s", f.Name, quoted(f.Value.String()))
		}
	})
	o.again += fmt.Sprintf(" --seed=%d", o.seed)
	if workload != "children" {
		err := o.chooseApp(workload, faults, hold, set)
		return o, err
	} else if set["hold"] {
		return o, errors.New("--hold needs --workload app or compose")
	}
	o.failover = strings.Split(failover, ",")
	for _, f := range o.failover {
		if !slices.Contains([]string{"loopback", "refused", "off"}, f) {
			return o, fmt.Errorf("--failover %s: must be loopback, refused or off", f)
		}
	}
	if err := o.choose(faults); err != nil {
		return o, err
	}
	return o, o.check(set)
}

// check validates the options and allows extra time for slow faults.
func (o *options) check(set map[string]bool) error {
	switch {
	case set["time"] && set["rounds"]:
		return errors.New("use either --time or --rounds")
	case o.time < minTime || o.time > maxTime:
		return fmt.Errorf("--time %v: must be from %v to %v", o.time, minTime, maxTime)
	case set["rounds"] && (o.rounds < 1 || o.rounds > maxRounds):
		return fmt.Errorf("--rounds %d: must be from 1 to %d", o.rounds, maxRounds)
	case o.nodes != 3 && o.nodes != 5:
		return fmt.Errorf("--nodes %d: must be 3 or 5", o.nodes)
	case o.ttl < minTTL || o.ttl > maxTTL:
		return fmt.Errorf("--ttl %v: must be from %v to %v", o.ttl, minTTL, maxTTL)
	}
	for _, f := range o.faults {
		if need := estimateDuration(f); o.named && o.rounds == 0 && need > o.time {
			if set["time"] {
				return fmt.Errorf("%s takes %v, and --time is %v", f, need.Round(time.Second), o.time)
			}
			o.time = need
		}
	}
	return nil
}

// choose selects the faults and scenarios that the --faults value names.
func (o *options) choose(list string) error {
	o.faults, o.scenarios = nemesis.All(), rounds.Scenarios()
	if o.all = list == "all"; o.all {
		return nil
	}
	var names []string
	for _, f := range o.faults {
		names = append(names, f.Name)
	}
	for _, sc := range o.scenarios {
		names = append(names, sc.Name)
	}
	var chosen []string
	o.named = true
	for want := range strings.SplitSeq(list, ",") {
		before, exact := len(chosen), slices.Contains(names, want)
		o.named = o.named && exact
		for _, name := range names {
			like, err := path.Match(want, name)
			if err != nil {
				return fmt.Errorf("--faults %s: %w", want, err)
			}
			if like || !exact && strings.HasPrefix(name, want+"-") {
				chosen = append(chosen, name)
			}
		}
		if len(chosen) == before {
			return fmt.Errorf("unknown fault %q; --help lists them", want)
		}
	}
	o.faults = slices.DeleteFunc(o.faults, func(f nemesis.Fault) bool { return !slices.Contains(chosen, f.Name) })
	slices.SortFunc(o.faults, func(a, b nemesis.Fault) int { return slices.Index(chosen, a.Name) - slices.Index(chosen, b.Name) })
	o.scenarios = slices.DeleteFunc(o.scenarios, func(sc rounds.Scenario) bool { return !slices.Contains(chosen, sc.Name) })
	return nil
}

// quoted quotes a word for the shell.
func quoted(word string) string {
	if strings.ContainsAny(word, " *?[]'\"$&|;<>()\\`") {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}

func help(out io.Writer, fs *flag.FlagSet) {
	fmt.Fprint(out, `Injects faults into local supnode clusters, checks their invariants and writes an HTML report.

  go run ./test/jepsen-lite --time 60s --faults all
  go run ./test/jepsen-lite --faults kill-leader,replace
  go run ./test/jepsen-lite --rounds 20                   run every fault 20 times (several hours)
  go run ./test/jepsen-lite --workload app --time 30m     test the README's app from outside (needs root)
  go run ./test/jepsen-lite DIR…                          check saved evidence again

The exit status is 1 for a violation or an inconclusive run, and 2 for a usage error.

`)
	fs.VisitAll(func(f *flag.Flag) {
		standard := ""
		if f.DefValue != "" && f.DefValue != "0" && f.DefValue != "false" && f.Name != "seed" {
			standard = " (" + f.DefValue + ")"
		}
		fmt.Fprintf(out, "  --%-10s %s%s\n", f.Name, f.Usage, standard)
	})
	fmt.Fprint(out, "\nFaults:\n")
	for _, f := range nemesis.All() {
		fmt.Fprintf(out, "  %-32s %s\n", f.Name, f.About)
	}
	fmt.Fprint(out, "\nScenarios (also selected with --faults):\n")
	for _, sc := range rounds.Scenarios() {
		fmt.Fprintf(out, "  %-32s %s\n", sc.Name, sc.About)
	}
	fmt.Fprint(out, "\nFaults and actions of the workloads app and compose:\n")
	for _, step := range app.Steps {
		fmt.Fprintf(out, "  %-32s %s\n", step.Name, step.About)
	}
}
