package clustertest

import (
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// problemCount returns a node's supnode_problems of one kind.
func problemCount(t *testing.T, n *node.Node, kind string) float64 {
	families, err := n.Metrics().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "supnode_problems" && m.Label[0].GetValue() == kind {
				return m.Gauge.GetValue()
			}
		}
	}
	return -1
}

func TestUnreachableAgentIsAProblem(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 2, func(cfg *node.Config) {
		if cfg.Name == "a2" {
			cfg.RPC.Advertise = machine.Addr()
		}
	})
	c.start("n1", "a1", "a2")
	await.True(t, "an agent lists the other", func() bool {
		problems, _ := c.nodes["a1"].Problems(t.Context())
		problems = slices.DeleteFunc(problems, func(p node.NodeProblem) bool { return p.Kind != "unreachable" })
		return len(problems) == 1 && problems[0].Node == "a2" && strings.Contains(problems[0].Detail, "rpc.advertise")
	})
	await.True(t, "the leader counts it", func() bool { return problemCount(t, c.nodes["n1"], "unreachable") == 1 })
}
