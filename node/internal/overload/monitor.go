package overload

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// sampleInterval is the pause between two measurements.
	sampleInterval = time.Second
	// sampleMemory is how long a delay is remembered. It equals the longest lease.
	sampleMemory = time.Minute
	// minDelay is the shortest delay that is remembered.
	minDelay = 5 * time.Millisecond
	// warnAfter is the number of long delays within sampleMemory that cause a warning.
	warnAfter = 3
	// warningInterval is the least time between two warnings.
	warningInterval = 10 * time.Minute
)

// Config describes the node of a Monitor.
type Config struct {
	// TTL returns the current lease.
	TTL func() time.Duration
	// Votes reports whether the node must exchange Raft's heartbeats with other servers.
	Votes func() bool
	// Log gets the warning about a busy program. It is nil if the node cannot lose its lease.
	Log hclog.Logger
}

// Monitor holds a node's recent delays and lapses. It is safe for concurrent use.
type Monitor struct {
	cfg          Config
	readPressure func() Pressure

	mu      sync.Mutex // guards the fields below
	dueAt   time.Time  // when the next measurement should end; zero unless Run is running
	samples []sample   // those of at least minDelay within sampleMemory, oldest first
	lapses  []lapse    // at most maxLapses, oldest first
}

// sample is one measurement.
type sample struct {
	at time.Time
	// delay is how late the measurement ended. It includes a pause of the process or its host.
	delay time.Duration
	// turn is how long a goroutine waited behind the others of this program.
	turn time.Duration
}

// New returns a Monitor, which measures nothing before Run. Read and RecordLapse also accept a nil Monitor.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg, readPressure: readPressure} }

// Run measures until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var warnedAt time.Time
	for {
		m.mu.Lock()
		m.dueAt = time.Now().Add(sampleInterval)
		m.mu.Unlock()
		if !poll.Sleep(ctx, sampleInterval) {
			return
		}
		m.record(measureTurn())
		if turn := m.repeatedTurn(); turn > 0 && m.cfg.Log != nil && time.Since(warnedAt) >= warningInterval {
			warnedAt = time.Now()
			// A host that gives the process no time also lengthens a turn.
			m.cfg.Log.Warn("the program's goroutines or a busy host delay this node, which may lose its lease and restart its actors, "+
				"or exit the program with status 70 if they are slow to stop; "+
				"limit the goroutines that compute at once, raise lease_ttl, or run the program as an agent of idle servers",
				"delay", turn.Round(time.Millisecond), "lease_ttl", m.cfg.TTL(), "cpu_pressure", formatPressure(m.readPressure().CPU))
		}
	}
}

// measureTurn returns the time of one turn of Go's run queue. A goroutine that the network wakes waits that long,
// but one that a timer wakes does not. A pause of the process can lengthen one turn, but hardly two in a row.
func measureTurn() time.Duration {
	yield := func() time.Duration {
		began := time.Now()
		runtime.Gosched()
		return time.Since(began)
	}
	turn := yield()
	if turn >= minDelay {
		turn = min(turn, yield())
	}
	return turn
}

func (m *Monitor) record(turn time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.samples = slices.DeleteFunc(m.samples, func(s sample) bool { return now.Sub(s.at) > sampleMemory })
	delay := max(now.Sub(m.dueAt)-turn, turn) // the measurement itself may have taken a second turn
	if delay >= minDelay {
		m.samples = append(m.samples, sample{now, delay, turn})
	}
}

// turnLimit is half of the longest turn that a lease tolerates. A heartbeat of Raft needs two turns within a
// tenth of the lease. An agent needs about ten turns to find a new leader.
func (m *Monitor) turnLimit() time.Duration {
	if m.cfg.Votes() {
		return m.cfg.TTL() / 40
	}
	return m.cfg.TTL() / 20
}

// repeatedTurn returns the longest recent turn if warnAfter of them have reached the limit, and otherwise 0.
func (m *Monitor) repeatedTurn() time.Duration {
	m.mu.Lock()
	samples := slices.Clone(m.samples)
	m.mu.Unlock()
	if len(samples) < warnAfter {
		return 0
	}
	limit, count, longest := m.turnLimit(), 0, time.Duration(0)
	for _, s := range samples {
		if s.turn >= limit {
			count, longest = count+1, max(longest, s.turn)
		}
	}
	if count < warnAfter {
		return 0
	}
	return longest
}

// longest returns the longest delay and the longest turn within d, including a measurement that is overdue.
func (m *Monitor) longest(d time.Duration) (delay, turn time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dueAt.IsZero() {
		delay = max(0, time.Since(m.dueAt))
	}
	for _, s := range m.samples {
		if within := d - time.Since(s.at); within > 0 { // a delay can have begun before that period
			delay, turn = max(delay, min(s.delay, within)), max(turn, s.turn)
		}
	}
	return delay, turn
}
