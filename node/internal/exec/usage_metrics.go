package exec

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// maxTrees bounds the values of the supervisor label. Further trees are summed under otherTrees.
	maxTrees            = 100
	otherTrees sup.Name = "(other)"
	// treeRetention keeps a tree's counter across restarts of its commands.
	treeRetention = 10 * time.Minute
)

var (
	descCPU = prometheus.NewDesc("supnode_exec_cpu_seconds_total",
		"CPU time of this node's commands, by top-level supervisor. Those beyond 100 are summed as (other).",
		[]string{"supervisor"}, nil)
	descMemory = prometheus.NewDesc("supnode_exec_memory_bytes",
		"Resident memory of this node's commands, by top-level supervisor. Those beyond 100 are summed as (other).",
		[]string{"supervisor"}, nil)
)

// treeUsage is the usage of the local commands below a top-level supervisor.
type treeUsage struct {
	seen   time.Time
	cpu    time.Duration
	memory int64
}

func newTrees() map[sup.Name]*treeUsage { return map[sup.Name]*treeUsage{otherTrees: {}} }

func (s *sampler) resetTrees(now time.Time) {
	for name, tree := range s.trees {
		tree.memory = 0
		if name != otherTrees && now.Sub(tree.seen) > treeRetention {
			delete(s.trees, name)
		}
	}
}

func (s *sampler) treeOf(name sup.Name) *treeUsage {
	name = fsm.TopLevel(name)
	if s.trees[name] == nil {
		if len(s.trees) > maxTrees {
			return s.trees[otherTrees]
		}
		s.trees[name] = &treeUsage{}
	}
	return s.trees[name]
}

// CollectUsage sends the usage metrics of local commands.
func (s *Service) CollectUsage(to chan<- prometheus.Metric) {
	s.sampler.mu.Lock()
	defer s.sampler.mu.Unlock()
	s.sampler.refresh()
	for name, tree := range s.sampler.trees {
		to <- prometheus.MustNewConstMetric(descCPU, prometheus.CounterValue, tree.cpu.Seconds(), string(name))
		to <- prometheus.MustNewConstMetric(descMemory, prometheus.GaugeValue, float64(tree.memory), string(name))
	}
}
