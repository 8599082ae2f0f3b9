//go:build integration

package clustertest

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/node/internal/consensus/view"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
)

// If a node reports a version below 6, its actors bypass the message queue and can apply a message twice.
func TestRestartedServerDoesNotReportTheVersionOfItsEmptyReplica(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3, 0, nil), bounded(t, 2*await.Timeout)
		c.start("n1", "n2", "n3")
		c.ready()
		for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
			c.stop(name)
		}
		c.start("n1") // it replays its log only when there is a leader
		n, q := c.nodes["n1"], backend.Query{Kind: backend.QueryCluster}
		if a, err := backend.Of(n).Read(node.WithLeaderTimeout(ctx, 100*time.Millisecond), q); code(err) != sup.CodeNoLeader {
			t.Errorf("without a quorum, the answer is %+v: %v", a.Cluster, err)
		}
		c.start("n2")
		if a, err := backend.Of(n).Read(node.WithLeaderTimeout(ctx, await.Timeout), q); err != nil || a.Cluster.Version != format.Version {
			t.Errorf("with a quorum, the answer is %+v: %v", a.Cluster, err)
		}
	})
}

func TestRestartWithoutQuorumKeepsRevocationsAndNotifyTargets(t *testing.T) {
	t.Parallel()
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(webhook.Close)
	c := newCluster(t, 3, 1, nil)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	c.stop("a1")
	await.Nil(t, "the revocation", func() error {
		_, err := backend.Of(c.nodes["n1"]).Do(t.Context(), fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "a1", Revoke: true}}, "")
		return err
	})
	_, err := c.nodes["n1"].SetNotifyTargets(t.Context(), node.NotifyTargets{Webhook: webhook.URL})
	succeed(t, err)
	hasBoth := func() bool {
		saved, _ := view.Read(c.configs["n1"].DataDir) // the file is replaced atomically
		return len(saved.Revoked.Content) == 1 && saved.Records.Content[secret.NotifyTargets] != nil
	}
	await.True(t, "the saved view", hasBoth)
	for _, name := range []sup.NodeName{"n1", "n2", "n3"} {
		c.stop(name)
	}
	c.start("n1")
	c.stop("n1")
	if !hasBoth() {
		t.Error("the empty replica has replaced the view")
	}
}

func TestLogsWorkWithoutALeader(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 3, 0, nil), bounded(t, 2*await.Timeout)
	c.start("n1", "n2", "n3")
	c.ready()
	_, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(sup.ChildSpec{ID: "w", Behavior: sup.ExecBehavior, Selector: sup.OnNode("n1"),
		Args: sup.Args(sup.ExecArgs{Command: "/bin/sh", Args: []string{"-c", "echo hello; exec sleep 999"}})}), "")
	succeed(t, err)
	read := func() error {
		log, err := backend.Of(c.nodes["n1"]).Logs(node.WithLeaderTimeout(ctx, 100*time.Millisecond), backend.LogQuery{Supervisor: "pool", Child: "w", Lines: 10})
		for piece := (backend.LogPiece{}); err == nil && !bytes.Contains(piece.Data, []byte("hello")); {
			piece, err = log.Next(ctx)
		}
		return err
	}
	await.Nil(t, "the output", read)
	c.stop("n2")
	c.stop("n3")
	await.True(t, "the loss of the leader", func() bool { return c.nodes["n1"].Leader() == "" })
	succeed(t, read())
	c.stop("n1")
	c.start("n1")
	succeed(t, read())
}
