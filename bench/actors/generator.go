package actors

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/bench/subprocess"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
)

// Generator is a process of node/internal/loadgen, which simulates agents.
type Generator struct {
	process *subprocess.Process[LoadSample]
}

// LoadSample is the generator's sample; see its fields there.
type LoadSample struct {
	Starts, Connections          int
	Grants, TimerLags, NewGrants []time.Duration
	Lapses                       int
	LeastLeft                    time.Duration
}

// StartGenerator starts the given program and waits until its agents have leases. The cluster must use TLS.
func (c *Cluster) StartGenerator(ctx context.Context, program string, agents int) (*Generator, error) {
	o := c.options
	config, err := json.Marshal(map[string]any{
		"Agents": agents, "Servers": o.servers(), "Behavior": agentBehavior, "TLSDir": o.TLSDir,
		"Addr":     fmt.Sprintf("%s.%d:%d", o.Network, Servers+1, firstPort),
		"Settings": fsm.Settings{HeartbeatInterval: int64(o.Lease.H), LeaseTTL: int64(o.Lease.TTL), FastFailover: o.fastFailover()},
	})
	if err != nil {
		return nil, err
	}
	process, err := subprocess.Start[LoadSample](program, &c.watchers, nil, string(config))
	if err != nil {
		return nil, err
	}
	g := &Generator{process}
	if _, err := process.Answer(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start the load generator: %w", err), g.Close())
	}
	return g, nil
}

// Sample returns what has happened since the previous call.
func (g *Generator) Sample(ctx context.Context) (LoadSample, error) {
	if err := g.process.Send(struct{}{}); err != nil {
		return LoadSample{}, err
	}
	return g.process.Answer(ctx)
}

// Pin restricts the generator to the given cores.
func (g *Generator) Pin(cores ...int) error { return PinProcess(g.process.Cmd.Process.Pid, cores...) }

// Close kills the generator.
func (g *Generator) Close() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return g.process.End(ctx)
}

// Pin restricts nodes to one core.
func (c *Cluster) Pin(core int, nodes ...int) (err error) {
	for _, i := range nodes {
		err = errors.Join(err, PinProcess(c.running[i].Cmd.Process.Pid, core))
	}
	return err
}

// PinProcess sets the affinity of all threads of a process. New threads inherit it.
func PinProcess(pid int, cores ...int) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return err
	}
	var set unix.CPUSet
	for _, core := range cores {
		set.Set(core)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if err := unix.SchedSetaffinity(id, &set); err != nil && err != unix.ESRCH {
			return fmt.Errorf("pin process %d to the cores %v: %w", pid, cores, err)
		}
	}
	return nil
}

// issueCertificates creates a CA and the certificates of the servers in dir.
func issueCertificates(dir string) error {
	ca, err := rpc.NewCA(dir, 0)
	for i := 0; i < Servers && err == nil; i++ {
		_, err = ca.IssueNode(dir, nodeName(i), nil, 0)
	}
	return err
}

// tlsFiles returns nil if the cluster does not use TLS.
func (o options) tlsFiles(name string) *node.TLSFiles {
	if o.TLSDir == "" {
		return nil
	}
	prefix := filepath.Join(o.TLSDir, name)
	return &node.TLSFiles{CA: filepath.Join(o.TLSDir, rpc.CAFile), Cert: prefix + ".pem", Key: prefix + "-key.pem"}
}
