package admin

import (
	"bytes"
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
	compute := promhttp.HandlerFor(prometheus.Gatherers{m.registry, of}, promhttp.HandlerOpts{})
	// Like lists, scrapes take turns, because a flood of them would delay Raft and the renewals.
	turn := make(chan struct{}, 1)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case turn <- struct{}{}:
		case <-r.Context().Done():
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		scrape := &bufferedResponse{ResponseWriter: w, status: http.StatusOK} // a slow reader must not hold the turn
		func() {
			defer func() { <-turn }()
			compute.ServeHTTP(scrape, r)
		}()
		w.WriteHeader(scrape.status)
		_, _ = scrape.body.WriteTo(w) // it fails only if the client has disconnected
	})
}

// bufferedResponse holds back the status and the body of a response.
type bufferedResponse struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (b *bufferedResponse) WriteHeader(status int) { b.status = status }

func (b *bufferedResponse) Write(p []byte) (int, error) { return b.body.Write(p) }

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
