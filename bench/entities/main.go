// Command entities measures a durable counter on three servers beside three members of etcd, which must be in PATH.
// Both keep their data in TMPDIR, and take turns. Run it in the root of the repository:
//
//	go run ./bench/entities
//
// All callers talk to the leader, without TLS. Those in the column "node" run in the leader's process, which saves a
// network hop, so the column "client" compares like with like. The single key runs on a follower, as most keys do.
//
// Beside each rate, the table has the CPU time of all servers and the caller for one increment, which depends less on
// other load. To profile one figure, use flags such as "-only 1000,64,client -profiles DIR".
//
// etcd's client is a module of its own. It increments with a compare-and-swap, and remembers the last revision, so that
// an increment takes one request. Its callers of one key take turns, because a free race is many times slower.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"slices"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/supnode/supnode/bench/subprocess"
)

// A row is one load, with its targets as multiples of etcd's rate.
type row struct {
	keys, callers    int
	inNode, byClient float64
}

const maxKeys = 1000

var rows = []row{{1, 1, 1, 0.8}, {1, 64, 25, 10}, {maxKeys, 64, 2, 1}, {maxKeys, 1000, 3, 1.5}}

// A load is a request to increment the keys from First on. Package etcdclient has a copy.
type load struct {
	First, Keys, Callers int
	Lasts                time.Duration
}

// A result answers a load. Package etcdclient has a copy.
type result struct {
	Increments int
	Took       time.Duration
	Error      string
	Leader     string // in the first result of a server
}

// A system runs loads.
type system struct {
	name string
	run  func(context.Context, load) (result, error)
	pids []int // the processes whose CPU time counts
}

// A figure is the performance of a system under one load.
type figure struct{ perSecond, cpuMicros float64 }

// profiles is the flag of that name.
var profiles string

// startProfile profiles this process until it exits, if the flag asks for that.
func startProfile(name string) error {
	if profiles == "" {
		return nil
	}
	f, err := os.Create(filepath.Join(profiles, name+".cpu"))
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(f)
}

func main() {
	rounds := flag.Int("rounds", 4, "the number of rounds, of which the table has the medians")
	lasts := flag.Duration("lasts", 2*time.Second, "the duration of each load")
	only := regexp.MustCompile("")
	flag.Func("only", "measure only the figures whose KEYS,CALLERS,COLUMN matches this regular expression", func(s string) (err error) {
		only, err = regexp.Compile("^(" + s + ")$")
		return err
	})
	flag.StringVar(&profiles, "profiles", "", "write a CPU profile of each of supnode's processes into this directory")
	server := flag.String(serverFlag, "", "run a server with this configuration; the benchmark sets it")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if *server != "" {
		err = serve(ctx, *server)
	} else {
		err = compare(ctx, max(*rounds, 1), *lasts, only)
	}
	stop()
	pprof.StopCPUProfile()
	if err != nil {
		log.Fatal(err)
	}
}

func compare(ctx context.Context, rounds int, lasts time.Duration, only *regexp.Regexp) error {
	dir, err := os.MkdirTemp("", "supnode-entities-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var reference etcdCluster
	defer reference.close()
	if err := reference.start(ctx, dir); err != nil {
		return fmt.Errorf("start etcd: %w", err)
	}
	var ours cluster
	defer ours.close()
	if err := ours.start(ctx, dir); err != nil {
		return fmt.Errorf("start supnode: %w", err)
	}
	if err := ours.startProfiles(ctx); err != nil {
		return err
	}
	systems := []system{
		{"etcd", reference.run, reference.pids()},
		{"node", ours.runInNode, ours.pids()},
		{"client", ours.runByClient, append(ours.pids(), os.Getpid())},
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "keys\tcallers\tetcd /s\tµs\tnode /s\tµs\tratio\ttarget\tclient /s\tµs\tratio\ttarget\t")
	for _, r := range rows {
		l := load{Keys: r.keys, Callers: r.callers, Lasts: lasts}
		if r.keys == 1 {
			l.First = ours.onFollower
		}
		selected := slices.Clone(systems)
		for i, s := range systems {
			if !only.MatchString(fmt.Sprintf("%d,%d,%s", r.keys, r.callers, s.name)) {
				selected[i].run = nil
			}
		}
		figures, err := medianFigures(ctx, rounds, l, selected)
		if err != nil {
			return fmt.Errorf("%d keys and %d callers: %w", r.keys, r.callers, err)
		}
		etcd := figures[0]
		fmt.Fprintf(table, "%d\t%d\t%.0f\t%.0f\t", r.keys, r.callers, etcd.perSecond, etcd.cpuMicros)
		for i, target := range []float64{r.inNode, r.byClient} {
			f := figures[i+1]
			fmt.Fprintf(table, "%.0f\t%.0f\t%.2f\t%g\t", f.perSecond, f.cpuMicros, f.perSecond/etcd.perSecond, target)
		}
		fmt.Fprintln(table)
	}
	return cmp.Or(ours.checkTotal(ctx), table.Flush())
}

// medianFigures returns the figure of each system. It is zero for a system that has no run.
func medianFigures(ctx context.Context, rounds int, l load, systems []system) (medians []figure, err error) {
	rates, costs := make([][]float64, len(systems)), make([][]float64, len(systems))
	for round := range rounds {
		for turn := range systems {
			i := (round + turn) % len(systems) // so that none always runs first
			f, err := systems[i].measure(ctx, l)
			if err != nil {
				return nil, err
			}
			rates[i], costs[i] = append(rates[i], f.perSecond), append(costs[i], f.cpuMicros)
		}
	}
	for i := range systems {
		medians = append(medians, figure{median(rates[i]), median(costs[i])})
	}
	return medians, nil
}

func (s system) measure(ctx context.Context, l load) (figure, error) {
	if s.run == nil {
		return figure{}, nil
	}
	before, errBefore := subprocess.CPUTime(s.pids...)
	r, err := s.run(ctx, l)
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	after, errAfter := subprocess.CPUTime(s.pids...)
	n := float64(r.Increments)
	return figure{n / r.Took.Seconds(), float64((after - before).Microseconds()) / n}, cmp.Or(err, errBefore, errAfter)
}

func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
