// Command entities measures a durable counter on three servers beside three members of etcd, which must be in PATH.
// Both keep their data in TMPDIR, and take turns. Run it in the root of the repository:
//
//	go run ./bench/entities
//
// All callers talk to the leader, without TLS. Those in the column "node" run in the leader's process, which saves a
// network hop, so the column "client" compares like with like. The single key runs on a follower, as most keys do.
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
	"slices"
	"syscall"
	"text/tabwriter"
	"time"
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

// A system runs a load.
type system func(context.Context, load) (result, error)

func main() {
	rounds := flag.Int("rounds", 4, "the number of rounds, of which the table has the medians")
	lasts := flag.Duration("lasts", 2*time.Second, "the duration of each load")
	server := flag.String(serverFlag, "", "run a server with this configuration; the benchmark sets it")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if *server != "" {
		err = serve(ctx, *server)
	} else {
		err = compare(ctx, max(*rounds, 1), *lasts)
	}
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func compare(ctx context.Context, rounds int, lasts time.Duration) error {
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
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "keys\tcallers\tetcd /s\tnode /s\tratio\ttarget\tclient /s\tratio\ttarget\t")
	for _, r := range rows {
		l := load{Keys: r.keys, Callers: r.callers, Lasts: lasts}
		if r.keys == 1 {
			l.First = ours.onFollower
		}
		rates, err := medianRates(ctx, rounds, l, reference.run, ours.runInNode, ours.runByClient)
		if err != nil {
			return fmt.Errorf("%d keys and %d callers: %w", r.keys, r.callers, err)
		}
		fmt.Fprintf(table, "%d\t%d\t%.0f\t%.0f\t%.2f\t%g\t%.0f\t%.2f\t%g\t\n",
			r.keys, r.callers, rates[0], rates[1], rates[1]/rates[0], r.inNode, rates[2], rates[2]/rates[0], r.byClient)
	}
	return cmp.Or(ours.checkTotal(ctx), table.Flush())
}

// medianRates returns the increments per second of each system.
func medianRates(ctx context.Context, rounds int, l load, systems ...system) (medians []float64, err error) {
	rates := make([][]float64, len(systems))
	for round := range rounds {
		for turn := range systems {
			i := (round + turn) % len(systems) // so that none always runs first
			r, err := systems[i](ctx, l)
			if err == nil && r.Error != "" {
				err = errors.New(r.Error)
			}
			if err != nil {
				return nil, err
			}
			rates[i] = append(rates[i], float64(r.Increments)/r.Took.Seconds())
		}
	}
	for _, r := range rates {
		slices.Sort(r)
		medians = append(medians, (r[(rounds-1)/2]+r[rounds/2])/2)
	}
	return medians, nil
}
