//go:build integration

package clustertest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/machine"
)

// Q3: agents join the cluster recovered from their own, whether they kept running or were down.
func TestAgentFollowsRecoveredCluster(t *testing.T) {
	machine.SkipIfShort(t)
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		dirs := map[supervisor.NodeName]string{}
		c := supnodetest.Start(t, 3, supnodetest.Agents(2), supnodetest.Config(func(cfg *node.Config) { dirs[cfg.Name] = cfg.DataDir }))
		ctx, cancel := context.WithTimeout(context.Background(), supnodetest.Patience)
		defer cancel()
		for _, name := range []supervisor.NodeName{"a2", "n1", "n2", "n3"} {
			c.Kill(name)
		}
		if _, err := backend.PrepareRecovery(ctx, backend.RecoveryOptions{Dir: dirs["a2"], Lost: []supervisor.NodeName{"n1"}}); err == nil {
			t.Error("a cluster is recovered from an agent's disk")
		}
		r, err := backend.PrepareRecovery(ctx, backend.RecoveryOptions{Dir: dirs["n1"], Lost: []supervisor.NodeName{"n2", "n3"}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Commit(time.Now()); err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		c.Join("n1", "a2")
		if ready := c.Node("n1").Ready(); !slices.ContainsFunc(ready.Checks, func(is node.Check) bool {
			return is.Name == "children" && strings.Contains(is.Detail, " leases have expired, at ")
		}) {
			t.Errorf("/readyz does not say when the hold ends: %+v", ready)
		}
		c.Wait("the agents to be up in the new cluster", func() bool {
			a, err := backend.Of(c.Node("n1")).Read(ctx, backend.Query{Kind: backend.QueryNodes})
			up := 0
			for _, n := range a.Nodes {
				if n.Status == "up" && slices.Contains([]supervisor.NodeName{"n1", "a1", "a2"}, n.Name) {
					up++
				}
			}
			return err == nil && up == 3 && len(a.Nodes) == 3
		})
		a, err := backend.Of(c.Node("a1")).Read(ctx, backend.Query{Kind: backend.QueryCluster})
		if err != nil || a.Cluster.ID != r.Plan().Cluster {
			t.Errorf("a1 asks cluster %+v, %v; the new one is %s", a.Cluster, err, r.Plan().Cluster)
		}
	})
}
