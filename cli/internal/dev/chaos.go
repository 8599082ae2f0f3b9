package dev

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/api/httpclient"
	sup "github.com/supnode/supnode/supervisor"
)

// Intervals of chaos mode.
const (
	calmFor   = 4 * time.Second // after a fault, and again before the next one
	faultyFor = 6 * time.Second // longer than a lease: the others take over

	recoveryPoll     = 500 * time.Millisecond // whether all nodes are back
	rebalanceTimeout = 2 * time.Second        // timeout of a rebalance request
)

// chaos kills, pauses and partitions one node at a time, while the demo's commands check for
// duplicates of themselves. It is owned by Run's goroutine.
type chaos struct {
	cluster   *cluster
	proxies   proxies
	witness   string // directory in which each command locks a file and records its starts
	next      *time.Timer
	todo      []func(member) // the faults of this round
	rebalance func()         // rebalances the nodes
	heal      func()         // reverts the current fault; nil if there is none
	away      map[sup.NodeName]bool
	faults    int
	settled   bool // the nodes were rebalanced after the last fault
}

func newChaos(c *cluster) (*chaos, error) {
	x := &chaos{cluster: c, witness: filepath.Join(c.Dir, "witness"), next: time.NewTimer(0), away: map[sup.NodeName]bool{}}
	x.next.Stop()
	if _, err := exec.LookPath("flock"); err != nil && runsCommands {
		return nil, errors.New("--chaos requires flock to detect duplicate commands; install util-linux")
	}
	if err := errors.Join(os.RemoveAll(x.witness), os.MkdirAll(x.witness, 0o700)); err != nil {
		return nil, fmt.Errorf("create lock directory: %w", err)
	}
	var err error
	x.proxies, err = newProxies(c.members)
	return x, err
}

// begin schedules the first fault.
func (x *chaos) begin(ctx context.Context, all *httpclient.Client) {
	x.rebalance = func() {
		ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout)
		defer cancel()
		// Without a rebalance, restarted nodes stay empty and the next fault moves nothing. It is
		// retried after that fault.
		_, _ = all.Do(ctx, httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "rebalance"}})
	}
	x.next.Reset(x.cluster.calm)
}

// observe notes which nodes the cluster has lost.
func (x *chaos) observe(e sup.Event) {
	switch e.Type {
	case sup.EventNodeFailureDetected:
		x.away[e.Node] = true
	case sup.EventNodeJoined:
		delete(x.away, e.Node)
	}
}

// turn heals the current fault, or injects one if all nodes are up.
func (x *chaos) turn() {
	switch {
	case x.heal != nil:
		x.heal()
		x.heal = nil
		x.next.Reset(x.cluster.calm)
	case len(x.away) > 0 || len(x.cluster.processes) < len(x.cluster.members):
		x.next.Reset(recoveryPoll)
	case x.faults > 0 && !x.settled:
		x.cluster.note("%s", x.verdict())
		x.rebalance()
		x.settled = true
		x.next.Reset(x.cluster.calm)
	default:
		x.settled = false
		if len(x.todo) == 0 {
			x.todo = []func(member){x.kill, x.pause, x.cut}
			rand.Shuffle(len(x.todo), func(i, j int) { x.todo[i], x.todo[j] = x.todo[j], x.todo[i] })
		}
		fault := x.todo[0]
		x.todo = x.todo[1:]
		x.faults++
		fault(x.cluster.members[rand.IntN(len(x.cluster.members))])
	}
}

func (x *chaos) kill(m member) {
	x.cluster.note("chaos: killing %s", m.name)
	_ = x.cluster.processes[m.name].cmd.Process.Kill()
	x.next.Reset(restartAfter + x.cluster.calm)
}

func (x *chaos) pause(m member) {
	p := x.cluster.processes[m.name].cmd.Process
	x.cluster.note("chaos: pausing %s for %s", m.name, faultyFor)
	_ = p.Signal(syscall.SIGSTOP)
	x.heal = func() {
		x.cluster.note("chaos: resuming %s", m.name)
		_ = p.Signal(syscall.SIGCONT)
	}
	x.next.Reset(faultyFor)
}

func (x *chaos) cut(m member) {
	x.cluster.note("chaos: partitioning %s for %s", m.name, faultyFor)
	x.proxies.cut(m.name)
	x.heal = func() {
		x.cluster.note("chaos: reconnecting %s", m.name)
		x.proxies.join()
	}
	x.next.Reset(faultyFor)
}

// twice is the file in which a command reports a duplicate of itself.
const twice = "twice"

// verdict reports the result of the commands' duplicate check.
func (x *chaos) verdict() string {
	starts := 0
	files, _ := filepath.Glob(filepath.Join(x.witness, "*"))
	for _, f := range files {
		b, err := os.ReadFile(f)
		if filepath.Base(f) == twice && len(b) > 0 {
			return "chaos: DUPLICATE COMMAND DETECTED: " + strings.TrimSpace(string(b))
		}
		if err == nil {
			starts += strings.Count(string(b), "\n")
		}
	}
	return fmt.Sprintf("chaos: recovered from fault %d; no duplicates in %d starts", x.faults, starts)
}

func (x *chaos) close() {
	x.next.Stop()
	x.proxies.close()
}
