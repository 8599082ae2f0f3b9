package rounds

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

// consumer continuously reads all events.
type consumer struct {
	client *cluster.Client
	stale  bool
	name   string

	mu     sync.Mutex // guards all below
	events []history.Event
	forgot int // recoveries so far
}

// pollEvents is how often a consumer asks for more.
const pollEvents = 100 * time.Millisecond

func (c *consumer) run(ctx context.Context) {
	for {
		c.step(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pollEvents):
		}
	}
}

// step reads one page. A failed read is retried by the next step.
func (c *consumer) step(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c.mu.Lock()
	forgot := c.forgot
	c.mu.Unlock()
	p, err := c.client.Events(ctx, c.last(), c.stale)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && forgot == c.forgot {
		c.events = append(c.events, p.Events...)
	}
}

// forget drops the events of entries that a recovered cluster does not have.
func (c *consumer) forget(after uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgot++
	c.events = slices.DeleteFunc(slices.Clone(c.events), func(e history.Event) bool { return e.Index > after })
}

func (c *consumer) last() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.events) == 0 {
		return 0
	}
	return c.events[len(c.events)-1].ID
}

func (c *consumer) stream() history.Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	return history.Stream{Consumer: c.name, Events: c.events[:len(c.events):len(c.events)]}
}

// Events is what the first consumer has seen so far.
func (s *Stage) Events() []history.Event { return s.consumers[0].stream().Events }

// drain waits until every consumer has come to the newest event.
func (s *Stage) drain(ctx context.Context) error {
	newest, err := s.newest(ctx)
	if err != nil {
		return err
	}
	return cluster.Until(ctx, "the consumers to see the newest event", func(context.Context) error {
		for _, c := range s.consumers {
			if c.last() < newest {
				return fmt.Errorf("%s is at %d of %d", c.name, c.last(), newest)
			}
		}
		return nil
	})
}

// newest is the id of the newest event.
func (s *Stage) newest(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	p, err := s.Client.Events(ctx, 1<<53, false)
	if err != nil {
		return 0, fmt.Errorf("the newest event: %w", err)
	}
	return p.LastID, nil
}

// Progress is a snapshot of a cluster for the status line.
type Progress struct {
	Fault    string // the current fault; empty = none
	Nodes    int
	Running  int // children
	Restarts int // of children, so far
}

// reportProgress reports the cluster's progress periodically.
func (s *Stage) reportProgress(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(250 * time.Millisecond):
		}
		running, _, err := s.running()
		if err != nil {
			continue // the round will report the same error
		}
		g := Progress{Nodes: len(s.Cluster.Names()), Running: len(running)}
		for _, e := range s.Events() {
			if e.Type == history.ChildRestarted {
				g.Restarts++
			}
		}
		s.mu.Lock()
		g.Fault = s.fault
		s.mu.Unlock()
		s.Now(g)
	}
}

// watchStalls measures the harness's waits for the CPU and the disk until stop is called.
func (s *Stage) watchStalls() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
	watchers.Go(func() { s.watchTime(ctx) })
	watchers.Go(func() { s.watchDisk(ctx) })
	return func() {
		cancel()
		watchers.Wait()
	}
}

// watchTime measures the harness's scheduling delay, which nodes may also have suffered.
func (s *Stage) watchTime(ctx context.Context) {
	const beat = 5 * time.Millisecond
	for before := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(beat):
		}
		now := time.Now()
		s.noteStall(now.Sub(before) - beat)
		before = now
	}
}

// watchDisk notes how long the machine takes to write a byte: leases and elections wait for the same disk.
func (s *Stage) watchDisk(ctx context.Context) {
	f, err := os.Create(filepath.Join(s.Dir, "disk"))
	if err != nil {
		s.Log("   %v", err)
		return
	}
	defer f.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(100 * time.Millisecond):
		}
		began := time.Now()
		if _, err := f.WriteAt([]byte{byte(began.Nanosecond())}, 0); err != nil || f.Sync() != nil {
			continue // the nodes will hit the same error
		}
		s.noteStall(time.Since(began))
	}
}

// processorWaits returns the total CPU stall time, or 0 if the kernel does not report it.
func processorWaits() time.Duration {
	d, _ := proc.Waited()
	return d
}

func (s *Stage) noteStall(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stalled = max(s.stalled, d)
	s.maxStall = max(s.maxStall, d)
}

func (s *Stage) takeStalled() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.stalled
	s.stalled = 0
	return d
}

// watchBypasses looks for connections that bypass the links.
func (s *Stage) watchBypasses(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(s.Timing.TTL / 20): // many times in each fault
		}
		found, err := s.Cluster.Net.Around()
		s.mu.Lock()
		for _, a := range found {
			s.around[a] = true
		}
		if err != nil {
			s.around["cannot scan for bypasses: "+err.Error()] = true
		}
		s.mu.Unlock()
	}
}
