package node_test

import (
	"testing"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// Actors that are told an older version deliver durable messages themselves, possibly twice.
func TestRestartedServerDoesNotReportTheVersionOfItsEmptyReplica(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 3, 0, nil), bounded(t, 2*await.Patience)
	c.start("n1", "n2", "n3")
	c.ready()
	for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
		c.stop(name)
	}
	c.start("n1") // it replays its log only when there is a leader
	n, q := c.nodes["n1"], node.Query{Kind: node.QueryCluster}
	if a, err := n.Read(node.WithLeaderTimeout(ctx, 100*time.Millisecond), q); code(err) != sup.CodeNoLeader {
		t.Errorf("without a quorum, the answer is %+v: %v", a.Cluster, err)
	}
	c.start("n2")
	if a, err := n.Read(node.WithLeaderTimeout(ctx, await.Patience), q); err != nil || a.Cluster.Version != format.Version {
		t.Errorf("with a quorum, the answer is %+v: %v", a.Cluster, err)
	}
}
