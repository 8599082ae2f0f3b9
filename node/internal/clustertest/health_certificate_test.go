//go:build integration

package clustertest

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

func TestShortLivedCertificateIsCriticalOnceItHasExpired(t *testing.T) {
	t.Parallel()
	ca, err := rpc.NewCA(t.TempDir(), 0)
	expect.NoError(t, err)
	files, err := ca.IssueNode(t.TempDir(), "n1", nil, time.Hour)
	expect.NoError(t, err)
	c := newCluster(t, 1, 0, func(cfg *node.Config) { cfg.RPC.TLS = new(node.TLSFiles(files)) })
	c.start("n1")
	reports := func(severity string) bool {
		problems, _ := c.nodes["n1"].Problems(t.Context())
		for _, p := range problems {
			if p.Kind == "certificate" {
				return p.Severity == severity && strings.Contains(p.Detail, "`supnode init --ssh")
			}
		}
		return false
	}
	await.True(t, "a warning", func() bool { return reports("warning") })

	// A node loads only a valid certificate, so a busy machine may need several of these.
	var until time.Time
	await.True(t, "a critical problem", func() bool {
		if reports("critical") {
			return true
		}
		if time.Now().After(until) {
			brief, err := ca.IssueNode(t.TempDir(), "n1", nil, 3*time.Second)
			expect.NoError(t, err)
			expect.NoError(t, os.Rename(brief.Cert, files.Cert))
			expect.NoError(t, os.Rename(brief.Key, files.Key))
			until = time.Now().Add(4 * time.Second)
		}
		return false
	})
}
