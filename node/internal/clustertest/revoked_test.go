//go:build integration

package clustertest

import (
	"context"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// A removed node's revoked certificate is rejected, even after the server restarts.
func TestRemovedNodesCertificateIsRefused(t *testing.T) {
	t.Parallel()
	ca, err := rpc.NewCA(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	files := map[sup.NodeName]*rpc.TLSFiles{}
	for _, name := range []sup.NodeName{"n1", "a1", "a2"} {
		f, err := ca.IssueNode(t.TempDir(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &f
	}
	c := newCluster(t, 1, 1, func(cfg *node.Config) { tls := node.TLSFiles(*files[cfg.Name]); cfg.RPC.TLS = &tls })
	c.start("n1", "a1")
	c.ready()
	c.stop("a1")
	addr := c.nodes["n1"].Status().Servers[0].Addr
	call := func(name sup.NodeName) string {
		p, err := rpc.Open(rpc.Config{Node: name, Listen: "127.0.0.1:0", TLS: files[name]})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		if err := p.Call(t.Context(), addr, "n1", "permit", struct{}{}, nil); err != nil {
			return err.Error()
		}
		return ""
	}
	if why := call("a1"); strings.Contains(why, "revoked") {
		t.Error(why)
	}
	await.True(t, "a1 to be removed", func() bool {
		_, err := backend.Of(c.nodes["n1"]).Do(t.Context(), fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "a1", Revoke: true}}, "")
		return err == nil
	})
	for range 2 {
		if why := call("a1"); !strings.Contains(why, "the certificate of a1 was revoked") {
			t.Errorf("a1 was admitted: %q", why)
		}
		if why := call("a2"); strings.Contains(why, "revoked") {
			t.Error(why)
		}
		c.stop("n1")
		c.start("n1")
		c.ready()
	}
}

func TestAgentRefusesARevokedCertificate(t *testing.T) {
	t.Parallel()
	ca, err := rpc.NewCA(t.TempDir(), 0)
	expect.NoError(t, err)
	files := map[sup.NodeName]rpc.TLSFiles{}
	for _, name := range []sup.NodeName{"n1", "a1", "a2"} {
		files[name], err = ca.IssueNode(t.TempDir(), name, nil, 0)
		expect.NoError(t, err)
	}
	c := newCluster(t, 1, 2, func(cfg *node.Config) { cfg.RPC.TLS = new(node.TLSFiles(files[cfg.Name])) })
	c.start("n1", "a1", "a2")
	c.ready()
	c.stop("a1")
	await.Nil(t, "a1 to be removed", func() error {
		_, err := backend.Of(c.nodes["n1"]).Do(t.Context(), fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "a1", Revoke: true}}, "")
		return err
	})
	agent, err := backend.Of(c.nodes["n1"]).Read(t.Context(), backend.Query{Kind: backend.QueryNode, Node: "a2"})
	expect.NoError(t, err)
	removed, err := rpc.Open(rpc.Config{Node: "a1", Listen: "127.0.0.1:0", TLS: new(files["a1"])})
	expect.NoError(t, err)
	defer removed.Close()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	expect.NoError(t, poll.Until(ctx, func() (bool, error) {
		err := removed.Call(ctx, agent.Node.Addr, "a2", "problems", struct{}{}, nil)
		return err != nil && strings.Contains(err.Error(), "the certificate of a1 was revoked"), nil
	}))
}
