// Command loadgen simulates the agents of a large cluster for the benchmark in bench, so that it
// measures the servers and not the agents. Each agent has the real state machine, the real search for
// the leader and its own TLS connections. It has no data directory or listener, and its children are
// only counted.
//
// The only argument is a config in JSON. The program prints a sample in JSON once every agent has a
// lease, and then one for each line on stdin. It exits when stdin is closed.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/host/reload"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
)

const (
	// joinBatch is how many agents join at a time. Each opens a connection to every server, and a backlog
	// of those handshakes would disturb the first measurement.
	joinBatch = 25
	// joinTimeout bounds the wait for their first leases.
	joinTimeout = time.Minute
	// reservePerAgent is about what an agent allocates in a run with two failovers, in bytes.
	reservePerAgent = 512 << 10
)

type config struct {
	Agents   int
	Servers  []peers.Server
	Settings fsm.Settings
	Behavior string // which the agents claim to run
	Addr     string // which they advertise; nothing may listen there
	TLSDir   string // holds the CA, and receives the agents' certificates
}

func main() {
	// Real agents poll their certificates and collect their small heaps on a host each. Here, that would
	// delay all others.
	reload.Interval = time.Hour
	debug.SetGCPercent(400)
	runtime.GOMAXPROCS(runtime.NumCPU()) // the default would follow a change of the affinity only later
	if err := run(); err != nil {
		log.Fatal("loadgen: ", err)
	}
}

func run() error {
	if len(os.Args) != 2 {
		return errors.New("usage: loadgen CONFIG")
	}
	var cfg config
	if err := json.Unmarshal([]byte(os.Args[1]), &cfg); err != nil {
		return fmt.Errorf("read the config: %w", err)
	}
	ca, err := rpc.LoadCA(cfg.TLSDir)
	if err != nil {
		return err
	}
	ctx := context.Background() // all goroutines end with the process
	rec := new(recorder)
	for i := 1; i <= cfg.Agents; i++ {
		err := startAgent(ctx, cfg, ca, i, rec)
		if err == nil && (i%joinBatch == 0 || i == cfg.Agents) {
			err = awaitLeases(ctx, rec)
		}
		if err != nil {
			return err
		}
	}
	reserveHeap(cfg.Agents * reservePerAgent)
	go rec.measureTimerLag()
	out, in := json.NewEncoder(os.Stdout), bufio.NewScanner(os.Stdin)
	for {
		if err := out.Encode(rec.takeSample()); err != nil {
			return err
		}
		if !in.Scan() {
			return in.Err()
		}
	}
}

// reserveHeap maps memory and collects garbage before the measurement. During it, a collection or the page
// faults of a growing heap would stall all agents at once.
func reserveHeap(size int) {
	reserve := make([]byte, size)
	for i := 0; i < size; i += os.Getpagesize() {
		reserve[i] = 1
	}
	runtime.GC()
}

func awaitLeases(ctx context.Context, rec *recorder) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if err := poll.Until(ctx, func() (bool, error) { return rec.allHaveLeases(), nil }); err != nil {
		return fmt.Errorf("wait for the leases: %w", err)
	}
	return nil
}
