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
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
)

// joinTimeout bounds the wait for the first lease of an agent.
const joinTimeout = time.Minute

type config struct {
	Agents   int
	Servers  []peers.Server
	Settings fsm.Settings
	Behavior string // which the agents claim to run
	Addr     string // which they advertise; nothing may listen there
	TLSDir   string // holds the CA, and receives the agents' certificates
}

func main() {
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
	for i := range cfg.Agents {
		if err := startAgent(ctx, cfg, ca, i, rec); err != nil {
			return err
		}
	}
	joining, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if err := poll.Until(joining, func() (bool, error) { return rec.allHaveLeases(), nil }); err != nil {
		return fmt.Errorf("wait for the leases: %w", err)
	}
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
