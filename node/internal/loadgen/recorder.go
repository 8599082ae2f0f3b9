package main

import (
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
)

// lagInterval is the period of the timer whose lateness shows whether the generator keeps up.
const lagInterval = 10 * time.Millisecond

// refusalLifetime is how long a refused dial answers for those of other agents.
const refusalLifetime = 50 * time.Millisecond

// A sample describes the time since the previous one, except where noted.
type sample struct {
	Starts      int64
	Connections int64           // that the servers have accepted
	Grants      []time.Duration // for each grant, the time since its renewal was sent
	TimerLags   []time.Duration
	// NewGrants has the times since the previous sample at which agents got their first grant from a
	// different leader.
	NewGrants []time.Duration

	Lapses    uint64        // since the start
	LeastLeft time.Duration // of any lease when its next grant arrived, since the start
}

// recorder collects the current sample.
type recorder struct {
	agents              []*agent.Driver // owned by the main goroutine
	starts, connections atomic.Int64
	refused             atomic.Pointer[refusal]

	mu      sync.Mutex // guards the fields below
	began   time.Time
	current sample
}

func (r *recorder) allHaveLeases() bool {
	return !slices.ContainsFunc(r.agents, func(d *agent.Driver) bool { return !d.Status().Live })
}

// A refusal is the answer of a port without a server.
type refusal struct {
	addr string
	at   time.Time
	err  error
}

// dial repeats a recent refusal without asking the kernel. Such dials cost no server anything, but those of
// all agents together would occupy the generator.
func (r *recorder) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if last := r.refused.Load(); last != nil && last.addr == addr && time.Since(last.at) < refusalLifetime {
		return nil, last.err
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err == nil {
		r.connections.Add(1)
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		r.refused.Store(&refusal{addr, time.Now(), err})
	}
	return conn, err
}

func (r *recorder) recordGrant(took time.Duration, fromNewLeader bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.Grants = append(r.current.Grants, took)
	if fromNewLeader {
		r.current.NewGrants = append(r.current.NewGrants, time.Since(r.began))
	}
}

// measureTimerLag skips no tick, so that a stall counts in proportion to its length.
func (r *recorder) measureTimerLag() {
	for due := time.Now(); ; due = due.Add(lagInterval) {
		time.Sleep(time.Until(due))
		lag := time.Since(due)
		r.mu.Lock()
		r.current.TimerLags = append(r.current.TimerLags, lag)
		r.mu.Unlock()
	}
}

// takeSample returns the current sample and begins the next.
func (r *recorder) takeSample() sample {
	r.mu.Lock()
	s := r.current
	r.current, r.began = sample{}, time.Now()
	r.mu.Unlock()

	s.Starts, s.Connections, s.LeastLeft = r.starts.Swap(0), r.connections.Swap(0), math.MaxInt64
	for _, d := range r.agents {
		status := d.Status()
		s.Lapses += status.Lapses
		if status.MinLeft >= 0 {
			s.LeastLeft = min(s.LeastLeft, time.Duration(status.MinLeft))
		}
	}
	return s
}
