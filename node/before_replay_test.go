//go:build integration

package node_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// If a node reports a version below 6, its actors bypass the message queue and can apply a message twice.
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

func TestRestartWithoutQuorumKeepsRevocationsAndNotifyTargets(t *testing.T) {
	t.Parallel()
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(webhook.Close)
	for name, change := range map[string]func(*node.Node) error{
		"revocation": func(n *node.Node) error {
			_, err := n.Do(t.Context(), fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "a1", Revoke: true}}, "")
			return err
		},
		"targets": func(n *node.Node) error {
			_, err := n.SetNotifyTargets(t.Context(), node.NotifyTargets{Webhook: webhook.URL})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			c := newCluster(t, 3, 1, func(cfg *node.Config) { cfg.DataDir = filepath.Join(dir, string(cfg.Name)) })
			c.start("n1", "n2", "n3", "a1")
			c.ready()
			c.stop("a1")
			before, err := c.nodes["n1"].Read(t.Context(), node.Query{Kind: node.QueryCluster})
			succeed(t, err)
			await.Nil(t, "the change", func() error { return change(c.nodes["n1"]) })
			await.True(t, "a snapshot", func() bool {
				found, _ := filepath.Glob(filepath.Join(dir, "n1/raft/snapshots/*[0-9]"))
				return len(found) > 0
			})
			for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
				c.stop(name)
			}
			c.start("n1")
			await.True(t, "the change in the replica", func() bool {
				a, _ := c.nodes["n1"].Read(t.Context(), node.Query{Kind: node.QueryCluster, Stale: true})
				return a.Index > before.Index
			})
		})
	}
}
