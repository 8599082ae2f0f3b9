package proxy

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
)

func describeRoute(name, help, label string) *prometheus.Desc {
	return prometheus.NewDesc("supnode_route_"+name, help, []string{label}, nil)
}

var (
	descRequests     = describeRoute("requests_total", "Requests that this node has accepted for a route.", "route")
	descFailed       = describeRoute("errors_total", "Requests for a route that no replica answered.", "route")
	descClients      = describeRoute("open_connections", "Open connections of the clients of routes, without those of retired proxies.", "scheme")
	descWebReceived  = describeRoute("received_bytes_total", "Bytes received from the clients of routes.", "scheme")
	descWebSentBytes = describeRoute("sent_bytes_total", "Bytes sent to the clients of routes.", "scheme")
)

// setRoutes starts and drops the counters of routes.
func (m *metrics) setRoutes(old, next []fsm.Route) {
	for i := range next {
		m.add(Listener{Kind: kindRoute, Name: next[i].Name()})
	}
	for i := range old {
		m.remove(Listener{Kind: kindRoute, Name: old[i].Name()})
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
	case KindWeb:
		out <- prometheus.MustNewConstMetric(descClients, prometheus.GaugeValue, float64(t.Open), l.Name)
		count(descWebReceived, t.Received)
		count(descWebSentBytes, t.Sent)
	}
}
