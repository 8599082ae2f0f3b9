package proxy

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/routepatch"
)

func describeRoute(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("supnode_route_"+name, help, labels, nil)
}

var (
	descRequests  = describeRoute("requests_total", "Requests that this node has accepted for a route.", "route")
	descFailed    = describeRoute("errors_total", "Requests for a route that no replica answered in full.", "route")
	descResponses = describeRoute("responses_total",
		"Ended requests by status, which is 499 if the client left first. The route is empty if none matched.",
		"route", "status")
	descLatency = describeRoute("latency_seconds", "Time until the response to a request began.", "route")
	descClients = describeRoute("open_connections",
		"Open connections of the clients of routes, without those of retired proxies.", "scheme")
	descWebReceived  = describeRoute("received_bytes_total", "Bytes received from the clients of routes.", "scheme")
	descWebSentBytes = describeRoute("sent_bytes_total", "Bytes sent to the clients of routes.", "scheme")
)

// setRoutes starts and drops the counters of routes.
func (m *metrics) setRoutes(before, now []fsm.Route) {
	patch, next := routepatch.Diff(before, now)
	old := patch.Dropped(before)
	for i := range next {
		m.add(Listener{Kind: kindRoute, Name: next[i].Name()})
	}
	for i := range old {
		m.remove(Listener{Kind: kindRoute, Name: old[i].Name()})
	}
	m.outdateSamples(old, next)
}

// outdateSamples marks the samples of the routes that have got a new replica.
func (m *metrics) outdateSamples(old, next []fsm.Route) {
	known := map[routeReplica]bool{}
	for _, r := range old {
		for _, b := range r.Replicas() {
			known[routeReplica{r.Name(), idOf(&b), b.Port}] = true
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range next {
		isNew := func(b fsm.Backend) bool { return !known[routeReplica{r.Name(), idOf(&b), b.Port}] }
		if slices.ContainsFunc(r.Replicas(), isNew) {
			recent := m.totals[Listener{Kind: kindRoute, Name: r.Name()}].recent
			for i := range recent {
				recent[i].Outdated = true
			}
		}
	}
}

// recordRequests adds the outcomes in a report.
func (m *metrics) recordRequests(r *report, now time.Time) {
	m.unlogged.Add(float64(r.Requests.Unlogged))
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Full {
		m.fullAt = now
	}
	for route, o := range r.Requests.Routes {
		if route == "" {
			m.unrouted.add(o)
		} else if t := m.totals[Listener{Kind: kindRoute, Name: route}]; t != nil {
			t.outcomes.add(o)
			t.recent.addRequests(o, now)
		}
	}
}

func (o *outcomes) collectStatuses(out chan<- prometheus.Metric, route string) {
	for status, n := range o.Statuses {
		out <- prometheus.MustNewConstMetric(descResponses, prometheus.CounterValue, float64(n), route, strconv.Itoa(status))
	}
	if _, seen := o.Statuses[http.StatusOK]; !seen && route != "" { // so that a route without requests has a rate
		out <- prometheus.MustNewConstMetric(descResponses, prometheus.CounterValue, 0, route, "200")
	}
}

func collectRoute(out chan<- prometheus.Metric, l Listener, t *total) {
	count := func(desc *prometheus.Desc, n uint64) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), l.Name)
	}
	switch l.Kind {
	case kindRoute:
		count(descRequests, t.Connections)
		count(descFailed, t.Errors)
		t.outcomes.collectStatuses(out, l.Name)
		buckets, within := map[float64]uint64{}, uint64(0)
		for i, bound := range latencyBounds {
			within += t.outcomes.Buckets[i]
			buckets[bound.Seconds()] = within
		}
		out <- prometheus.MustNewConstHistogram(descLatency, t.outcomes.Count, t.outcomes.Seconds, buckets, l.Name)
	case KindWeb:
		out <- prometheus.MustNewConstMetric(descClients, prometheus.GaugeValue, float64(t.Open), l.Name)
		count(descWebReceived, t.Received)
		count(descWebSentBytes, t.Sent)
	}
}
