package proxy

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
)

// warnInterval is the least time between two warnings about one listener.
const warnInterval = time.Minute

const (
	// A proxy is down after downAfter failures, each within failureGap of the previous one.
	downAfter, failureGap = 3, 5 * maxRestartPause
	// failureMemory is how long a failure remains a problem.
	failureMemory = 10 * time.Minute
)

// metrics adds up the reports of a node's proxies.
type metrics struct {
	log      hclog.Logger
	running  prometheus.Gauge
	failures prometheus.Counter
	unlogged prometheus.Counter

	mu       sync.Mutex
	totals   map[Listener]*total
	unrouted outcomes  // of the requests that matched no route
	fullAt   time.Time // when a limit of connections was last reached

	failure  error // the latest
	failedAt time.Time
	streak   int
}

// total holds the counters of a listener since it was added.
type total struct {
	stats
	sockets int
	warned  time.Time
	recent  window

	outcomes outcomes // only of a route
}

func newMetrics(log hclog.Logger) *metrics {
	return &metrics{log: log, totals: map[Listener]*total{},
		running: prometheus.NewGauge(prometheus.GaugeOpts{Name: "supnode_proxy_running",
			Help: "1 if the proxy is running. A node without traffic runs none."}),
		unlogged: prometheus.NewCounter(prometheus.CounterOpts{Name: "supnode_route_unlogged_requests_total",
			Help: "Requests that are missing from the access log, because its disk was full or too slow."}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "supnode_proxy_failures_total",
			Help: "Times the proxy crashed, stopped responding or could not be started."}),
	}
}

func (m *metrics) add(l Listener) {
	l = l.counted()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.totals[l] == nil {
		m.totals[l] = &total{}
	}
	m.totals[l].sockets++
}

func (m *metrics) remove(l Listener) {
	l = l.counted()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.totals[l].sockets--; m.totals[l].sockets == 0 {
		delete(m.totals, l)
	}
}

// record adds a report, which omits the listeners without activity.
func (m *metrics) record(report []stats) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.totals {
		t.Open = 0
	}
	for _, s := range report {
		t := m.totals[s.Listener]
		if t == nil {
			continue
		}
		t.Open = s.Open
		t.Connections += s.Connections
		t.Errors += s.Errors
		t.Received += s.Received
		t.Sent += s.Sent
		if s.Listener.Kind == KindPort { // a connection can fail after the report that has counted it
			t.recent.add(timedSample{
				Sample: Sample{Count: int(max(s.Connections, s.Errors)), Failed: int(s.Errors), Cause: s.LastError},
				at:     time.Now(),
			})
		}
		if s.Errors > 0 && time.Since(t.warned) >= warnInterval {
			t.warned = time.Now()
			m.log.Warn("cannot serve connections", "listen", s.Listener.Name, "failed", t.Errors, "error", s.LastError)
		}
	}
}

func (m *metrics) recordFailure(err error, at time.Time) {
	m.failures.Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	if at.Sub(m.failedAt) > failureGap {
		m.streak = 0
	}
	m.failure, m.failedAt, m.streak = err, at, m.streak+1
}

// Problems describes a proxy that keeps failing, or else a recent failure. At most one result is set.
func (m *Manager) Problems(now time.Time) (down, failed string) {
	x := m.metrics
	x.mu.Lock()
	defer x.mu.Unlock()
	switch age := now.Sub(x.failedAt); {
	case age <= failureGap && x.streak >= downAfter:
		down = fmt.Sprintf("the proxy keeps failing, so the node serves no ports, routes or names: %s", x.failure)
	case age <= failureMemory:
		failed = fmt.Sprintf("the proxy failed %s ago, which reset its connections: %s", age.Round(time.Second), x.failure)
	}
	return down, failed
}

// LimitProblem describes a limit of connections that was reached recently, or returns "".
func (m *Manager) LimitProblem(now time.Time) string {
	m.metrics.mu.Lock()
	defer m.metrics.mu.Unlock()
	age := now.Sub(m.metrics.fullAt)
	if age > problemMemory {
		return ""
	}
	return fmt.Sprintf("the proxy reached its limit of connections %s ago, so that clients had to wait or idle ones were disconnected; "+
		"raise the node's limit of open files (LimitNOFILE), or add nodes", age.Round(time.Second))
}

func (m *metrics) stopped() {
	m.running.Set(0)
	m.record(nil)
}

func describePort(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("supnode_port_"+name, help, []string{"listen"}, nil)
}

var (
	descOpen        = describePort("open_connections", "Open connections of a published port, without those of retired proxies.")
	descConnections = describePort("connections_total", "Connections that a published port has accepted on this node.")
	descErrors      = describePort("errors_total", "Connections to a published port that reached no replica.")
	descReceived    = describePort("received_bytes_total", "Bytes received from the clients of a published port.")
	descSent        = describePort("sent_bytes_total", "Bytes sent to the clients of a published port.")
)

// Describe implements prometheus.Collector.
func (m *Manager) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *Manager) Collect(out chan<- prometheus.Metric) {
	out <- m.metrics.running
	out <- m.metrics.failures
	out <- m.metrics.unlogged
	m.metrics.mu.Lock()
	defer m.metrics.mu.Unlock()
	m.metrics.unrouted.collectStatuses(out, "")
	for l, t := range m.metrics.totals {
		if l.Kind != KindPort {
			collectRoute(out, l, t)
			continue
		}
		out <- prometheus.MustNewConstMetric(descOpen, prometheus.GaugeValue, float64(t.Open), l.Name)
		for desc, n := range map[*prometheus.Desc]uint64{
			descConnections: t.Connections, descErrors: t.Errors, descReceived: t.Received, descSent: t.Sent,
		} {
			out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), l.Name)
		}
	}
}
