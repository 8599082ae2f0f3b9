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

	mu     sync.Mutex
	totals map[Listener]*total

	failure  error // the latest
	failedAt time.Time
	streak   int
}

// total holds the counters of a listener since it was added.
type total struct {
	stats
	sockets int
	warned  time.Time
}

func newMetrics(log hclog.Logger) *metrics {
	return &metrics{log: log, totals: map[Listener]*total{},
		running: prometheus.NewGauge(prometheus.GaugeOpts{Name: "supnode_proxy_running",
			Help: "1 if the proxy is running. A node without traffic runs none."}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "supnode_proxy_failures_total",
			Help: "Times the proxy crashed, stopped responding or could not be started."}),
	}
}

func (m *metrics) add(l Listener) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.totals[l] == nil {
		m.totals[l] = &total{}
	}
	m.totals[l].sockets++
}

func (m *metrics) remove(l Listener) {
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
	m.metrics.mu.Lock()
	defer m.metrics.mu.Unlock()
	for l, t := range m.metrics.totals {
		if l.Kind != KindPort {
			collectRoute(out, l, t)
			continue
		}
		out <- prometheus.MustNewConstMetric(descOpen, prometheus.GaugeValue, float64(t.Open), l.Name)
		for desc, n := range map[*prometheus.Desc]uint64{descConnections: t.Connections, descErrors: t.Errors, descReceived: t.Received, descSent: t.Sent} {
			out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), l.Name)
		}
	}
}
