package actors

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/subprocess"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"golang.org/x/sys/unix"
)

// Config configures a Cluster.
type Config struct {
	Dir      string
	Program  string // the node binary; empty means the current executable
	Lease    history.Timing
	Slots    int    // number of children that can record timestamps
	Cores    int    // cores shared by all nodes; 0 means all
	Profiles string // directory for Cluster.Profile; may be empty
	TLSDir   string // an empty directory for certificates; without it, the nodes use plain text

	NoFastFailover bool
}

// Cluster controls the node processes, of which the first three are the servers. Concurrent
// calls must address different processes.
type Cluster struct {
	options    options
	timestamps *timestamps
	running    []*subprocess.Process[answer]
	watchers   sync.WaitGroup
}

// Start starts the servers and waits until they are ready.
func Start(ctx context.Context, cfg Config) (c *Cluster, err error) {
	for _, dir := range []string{cfg.Dir, cmp.Or(cfg.Profiles, cfg.Dir)} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
	}
	if cfg.TLSDir != "" {
		if err := issueCertificates(cfg.TLSDir); err != nil {
			return nil, err
		}
	}
	// A random loopback network keeps the ports free while a node restarts.
	network := fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256))
	c = &Cluster{options: options{Config: cfg, Network: network}, running: make([]*subprocess.Process[answer], Servers)}
	if c.timestamps, err = openTimestamps(filepath.Join(cfg.Dir, "timestamps"), cfg.Slots); err != nil {
		return nil, err
	}
	for i := range Servers {
		if err := c.launch(i, 0); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	for i := range Servers {
		if err := c.ready(ctx, i); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// Restart starts a killed server again and returns how long it took to become ready.
func (c *Cluster) Restart(ctx context.Context, i int) (time.Duration, error) {
	if err := c.running[i].End(ctx); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := c.launch(i, 0); err != nil {
		return 0, err
	}
	err := c.ready(ctx, i)
	return time.Since(began), err
}

// SetProgram changes the binary of the nodes that start from now on.
func (c *Cluster) SetProgram(program string) { c.options.Program = program }

func (c *Cluster) launch(i, agents int) error {
	o := c.options
	o.Index, o.Agents = i, agents
	if o.Cores > 0 {
		release, err := limitCores(o.Cores)
		if err != nil {
			return err
		}
		defer release()
	}
	encoded, err := json.Marshal(o)
	if err != nil {
		return err
	}
	c.running[i], err = subprocess.Start[answer](o.Program, &c.watchers, nil, argument, string(encoded))
	return err
}

// limitCores restricts the CPU affinity of processes started by this goroutine until release.
func limitCores(cores int) (release func(), err error) {
	runtime.LockOSThread()
	var all, some unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		runtime.UnlockOSThread()
		return nil, fmt.Errorf("read the cores of this thread: %w", err)
	}
	for cpu := 0; some.Count() < min(cores, all.Count()); cpu++ {
		if all.IsSet(cpu) {
			some.Set(cpu)
		}
	}
	if err := unix.SchedSetaffinity(0, &some); err != nil {
		runtime.UnlockOSThread()
		return nil, fmt.Errorf("use %d cores: %w", cores, err)
	}
	return func() {
		if unix.SchedSetaffinity(0, &all) == nil { // else the thread ends with its goroutine
			runtime.UnlockOSThread()
		}
	}, nil
}

func (c *Cluster) ready(ctx context.Context, i int) error {
	_, err := c.answer(ctx, i)
	return err
}

func (c *Cluster) answer(ctx context.Context, i int) (answer, error) {
	a, err := c.running[i].Answer(ctx)
	switch {
	case err != nil:
		return a, c.failed(i, err)
	case a.Error != "":
		return a, fmt.Errorf("%s: %s", nodeName(i), a.Error)
	}
	return a, nil
}

func (c *Cluster) failed(i int, err error) error {
	return fmt.Errorf("%s: %w; see %s", nodeName(i), err, filepath.Join(c.options.Dir, string(nodeName(i))+".log"))
}

func (c *Cluster) ask(ctx context.Context, i int, r request) (answer, error) {
	if err := c.running[i].Send(r); err != nil {
		return answer{}, c.failed(i, err)
	}
	return c.answer(ctx, i)
}

// Leader returns the index of the leader, as known to the first server.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	for {
		a, err := c.ask(ctx, 0, request{})
		if err != nil {
			return 0, err
		}
		for i := range Servers {
			if nodeName(i) == a.Leader {
				return i, nil
			}
		}
	}
}

// StartPool starts a pool through node i, and returns how long that took.
func (c *Cluster) StartPool(ctx context.Context, i int, p Pool) (time.Duration, error) {
	a, err := c.ask(ctx, i, request{Start: &p})
	return a.For, err
}

// Change applies a manifest that changes every child of a pool and returns how long that took.
func (c *Cluster) Change(ctx context.Context, i int, p Pool) (time.Duration, error) {
	a, err := c.ask(ctx, i, request{Apply: &p})
	return a.For, err
}

// Stop stops a pool, and returns how long that took.
func (c *Cluster) Stop(ctx context.Context, i int, p Pool) (time.Duration, error) {
	a, err := c.ask(ctx, i, request{Stop: p.Name})
	return a.For, err
}

// Load adds children to an existing empty pool from concurrent callers on node i.
func (c *Cluster) Load(ctx context.Context, i int, p Pool, callers int) (took []time.Duration, whole time.Duration, err error) {
	a, err := c.ask(ctx, i, request{Load: &load{Pool: p, Callers: callers}})
	return a.Took, a.For, err
}

// Crash crashes child i of a pool and returns the time until its next init.
func (c *Cluster) Crash(ctx context.Context, node int, p Pool, i int) (time.Duration, error) {
	at := p.First + i
	began := history.Now()
	if _, err := c.ask(ctx, node, request{Crash: &sup.Key{Supervisor: p.Name, Child: childID(i)}}); err != nil {
		return 0, err
	}
	for {
		crashed := c.timestamps.crashed(at)
		if l := c.timestamps.lastStart(at); crashed >= began && l.Start > crashed {
			return l.Start.Sub(crashed), nil
		}
		if err := pause(ctx, 200*time.Microsecond); err != nil {
			return 0, fmt.Errorf("%s/%s did not restart: %w", p.Name, childID(i), err)
		}
	}
}

// On returns the slots of the pool's children that last started on a node.
func (c *Cluster) On(node int, p Pool) (all []int) {
	for i := range p.N {
		if c.timestamps.lastStart(p.First+i).Node == node {
			all = append(all, p.First+i)
		}
	}
	return all
}

// Restarts counts the children that have started since began, except those that were then on the
// given node.
func (c *Cluster) Restarts(p Pool, began history.Instant, except int) (n int) {
	for i := p.First; i < p.First+p.N; i++ {
		if l := c.timestamps.lastStart(i); l.Start > began && c.timestamps.before(i, began).Node != except {
			n++
		}
	}
	return n
}

// AwaitStarts waits until all slots have started after began and returns the last start time.
func (c *Cluster) AwaitStarts(ctx context.Context, slots []int, began history.Instant) (last history.Instant, err error) {
	for len(slots) > 0 {
		var rest []int
		for _, i := range slots {
			if l := c.timestamps.lastStart(i); l.Start > began {
				last = max(last, l.Start)
			} else {
				rest = append(rest, i)
			}
		}
		if slots = rest; len(slots) > 0 { // the polling interval does not affect the result
			if err := pause(ctx, 10*time.Millisecond); err != nil {
				return 0, fmt.Errorf("%d children have not started: %w", len(slots), err)
			}
		}
	}
	return last, nil
}

// Downtimes returns the time from stop to start for each slot that stopped after began.
func (c *Cluster) Downtimes(slots []int, began history.Instant) (gaps []time.Duration) {
	for _, i := range slots {
		if at := c.timestamps.stopped(i); at > began {
			gaps = append(gaps, c.timestamps.lastStart(i).Start.Sub(at))
		}
	}
	return gaps
}

// Duplicates sends messages from a node for d and counts the children that handled one there after
// their replacement had started elsewhere.
func (c *Cluster) Duplicates(ctx context.Context, node int, p Pool, d time.Duration) (n int, err error) {
	seen := map[int]bool{}
	for end := time.Now().Add(d); time.Now().Before(end); {
		if _, err := c.ask(ctx, node, request{Touch: &p}); err != nil {
			return 0, err
		}
		for i := p.First; i < p.First+p.N; i++ {
			if l := c.timestamps.lastStart(i); l.Node != node && c.timestamps.touched(i, node) > l.Start {
				seen[i] = true
			}
		}
	}
	return len(seen), nil
}

// Lease returns the lease statistics of a process.
func (c *Cluster) Lease(ctx context.Context, node int) (Lease, error) {
	a, err := c.ask(ctx, node, request{Lease: true})
	if err != nil {
		return Lease{}, err
	}
	return *a.Lease, nil
}

// Signal sends a signal to a node.
func (c *Cluster) Signal(node int, s syscall.Signal) error {
	return c.running[node].Cmd.Process.Signal(s)
}

// Close kills all processes and waits for them.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var errs []error
	for _, r := range c.running {
		if r != nil {
			errs = append(errs, r.End(ctx))
		}
	}
	c.watchers.Wait()
	return errors.Join(append(errs, c.timestamps.close())...)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// CPU returns the total CPU time of the given processes.
func (c *Cluster) CPU(nodes ...int) (all time.Duration) {
	slices.Sort(nodes)
	for _, i := range slices.Compact(nodes) {
		all += ProcessCPU(c.running[i].Cmd.Process.Pid)
	}
	return all
}

// ProcessCPU returns the CPU time of a process, or 0 if it has exited.
func ProcessCPU(pid int) time.Duration {
	var spent unix.Timespec
	_ = unix.ClockGettime(int32(^pid<<3|2), &spent) // see clock_getcpuclockid(3)
	return time.Duration(spent.Nano())
}

// Resident returns the resident memory of a process in bytes.
func (c *Cluster) Resident(i int) (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", c.running[i].Cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	var size, resident int
	_, err = fmt.Sscan(string(text), &size, &resident)
	return resident * os.Getpagesize(), err
}
