package admin

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/supnode/supnode/internal/api/httpserver"
	"github.com/supnode/supnode/internal/host/reload"
)

// metrics holds the HTTP request metrics.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	inFlight prometheus.Gauge
}

func newMetrics(server *httpserver.Server) *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "supnode_http_requests_total",
			Help: "HTTP requests by route and status. The route is empty for unknown paths."}, []string{"route", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "supnode_http_request_seconds",
			Help:    "HTTP request duration by route, excluding event streams.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}}, []string{"route"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{Name: "supnode_http_requests_in_flight", Help: "HTTP requests in progress."}),
	}
	m.registry.MustRegister(m.requests, m.seconds, m.inFlight)
	for _, c := range server.Certificates() {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: reload.Metric, Help: reload.MetricHelp,
			ConstLabels: prometheus.Labels{reload.MetricLabel: c.Field}}, func() float64 {
			return float64(server.Certificates()[0].Until.Unix())
		}))
	}
	return m
}

// handler serves these metrics with those of the node.
func (m *metrics) handler(of prometheus.Gatherer) http.Handler {
	return promhttp.HandlerFor(prometheus.Gatherers{m.registry, of}, promhttp.HandlerOpts{})
}

// answered counts a request; route is the mux's pattern.
func (m *metrics) answered(route string, a *answer, took time.Duration) {
	if a.code == 0 {
		a.code = http.StatusOK // net/http's default status
	}
	m.requests.WithLabelValues(route, strconv.Itoa(a.code)).Inc()
	if a.code != http.StatusSwitchingProtocols && !strings.HasPrefix(a.Header().Get("Content-Type"), "text/event-stream") {
		m.seconds.WithLabelValues(route).Observe(took.Seconds())
	}
}
