package store

import (
	"context"
	"slices"
	"sync"
	"time"
)

// slowWindow is how long a slow write counts against the disk.
const slowWindow = 10 * time.Second

// latency tracks the duration of completed and pending writes.
type latency struct {
	mu      sync.Mutex // guards what follows
	open    map[*write]struct{}
	ended   uint64        // completed writes
	worst   time.Duration // slowest recent write
	worstAt time.Time
	recent  [5]time.Duration // of the last writes, as a ring
}

type write struct{ began time.Time }

// begin starts timing a write.
func (p *latency) begin() (end func()) {
	w := &write{time.Now()}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[w] = struct{}{}
	return func() {
		now := time.Now()
		took := now.Sub(w.began)
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.open, w)
		p.recent[p.ended%uint64(len(p.recent))] = took
		p.ended++
		if took >= p.worst || now.Sub(p.worstAt) > slowWindow {
			p.worst, p.worstAt = took, now
		}
	}
}

func (p *latency) pending() (oldest time.Duration, ended uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for w := range p.open {
		oldest = max(oldest, time.Since(w.began))
	}
	return oldest, p.ended
}

// Writing returns the age of the oldest pending log write, or 0, and the number of completed
// writes.
func (s *Store) Writing() (oldest time.Duration, ended uint64) { return s.log.latency.pending() }

// WriteTime returns the median duration of the last few writes, which a single stall does not change.
func (s *Store) WriteTime() time.Duration {
	p := s.log.latency
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(p.recent[:min(p.ended, uint64(len(p.recent)))]))
	return sorted[(len(sorted)-1)/2]
}

// CheckWrite returns nil once a test write has reached the disk.
func (s *Store) CheckWrite(ctx context.Context) error {
	select {
	case s.checking <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	go func() { // ends when the disk responds
		done <- s.log.SetUint64([]byte("TestWrite"), 1)
		<-s.checking
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// SlowestWrite returns the duration of the slowest recent or pending write.
func (s *Store) SlowestWrite() time.Duration {
	oldest, _ := s.Writing()
	p := s.log.latency
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.worstAt) > slowWindow {
		return oldest
	}
	return max(oldest, p.worst)
}
