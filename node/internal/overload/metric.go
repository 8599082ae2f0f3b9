package overload

import (
	"github.com/prometheus/client_golang/prometheus"
)

// Metric returns the gauge of the scheduling delay.
func (m *Monitor) Metric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "supnode_scheduling_delay_seconds",
		Help: "Longest time in the last minute for which the node waited for the host or for other goroutines of its program.",
	}, func() float64 {
		delay, _ := m.longest(sampleMemory)
		return delay.Seconds()
	})
}
