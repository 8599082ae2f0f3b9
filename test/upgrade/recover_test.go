//go:build integration

package upgrade

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// This version recovers a released version's cluster after quorum loss (Q1, Q4, E1). Its servers
// can be replaced once it is upgraded. Restoring an earlier backup undoes the upgrade.
func TestClusterOfReleasedVersionIsRecovered(t *testing.T) {
	t.Parallel()
	ctx, c, now := startReleased(t, cluster.Releases[0])
	client := c.Client()
	defer client.Close()
	expect.NoError(t, client.StartSupervisor(ctx, manifests[0], "shop"))
	n1, n2, backup := c.Node("n1"), c.Node("n2"), filepath.Join(t.TempDir(), "backup")
	replace := func() error {
		_, err := client.Do(ctx, http.MethodPost, "/v1/servers/n2/replace", nil, nil, nil, "")
		return err
	}
	for _, from := range [][]string{{"--lost", "n2,n3"}, {"--from", backup}} {
		for _, n := range []*cluster.Node{n1, n2, c.Node("n3")} {
			if err := n.Kill(); err != nil && !errors.Is(err, cluster.ErrNotRunning) {
				t.Fatal(err)
			}
			n.Binary = now
		}
		expect.NoError(t, os.RemoveAll(n2.Data))
		c.Via("n1").CLI(append([]string{"raft", "recover", n1.Data, "--yes"}, from...)...)
		expect.NoError(t, n1.Start())
		await.Nil(t, "n1 to serve alone", func() error {
			s, err := client.Supervisor(ctx, "shop")
			if err == nil && s.Status != "running" {
				err = fmt.Errorf("shop is %s", s.Status)
			}
			return err
		})
		if is := c.Via("n1").CLI("cluster", "show"); !strings.Contains(is, "version             1 ") {
			t.Errorf("%v: %s", from, is)
		}
		if p := (*cluster.Problem)(nil); !errors.As(replace(), &p) || p.Code != "older_nodes" || !strings.Contains(p.Detail, "`supnode cluster upgrade`") {
			t.Errorf("%v: a server is replaced before the upgrade: %v", from, p)
		}
		if from[0] == "--lost" {
			c.Via("n1").CLI("snapshot", "save", backup)
		}
		c.Via("n1").CLI("cluster", "upgrade")
		expect.NoError(t, n2.Start())
		await.Nil(t, "n2 to be replaced", replace)
	}
}

// E1, B4: a server of the released version loses its disk. No server can be replaced before the upgrade, which does not wait for the lost one.
func TestDiskIsLostBeforeUpgrade(t *testing.T) {
	t.Parallel()
	ctx, c, now := startReleased(t, cluster.Releases[0])
	n3 := c.Node("n3")
	expect.NoError(t, n3.Kill())
	expect.NoError(t, os.RemoveAll(n3.Data))
	for _, name := range []string{"n1", "n2"} {
		n := c.Node(name)
		expect.NoError(t, n.Term())
		if _, err := n.Wait(ctx); err != nil {
			t.Fatal(err)
		}
		n.Binary = now
		expect.NoError(t, n.Start())
		expect.NoError(t, c.Ready(ctx, name))
	}
	client := c.Client()
	defer client.Close()
	ask := func(path string) error {
		_, err := client.Do(ctx, http.MethodPost, path, nil, nil, nil, "")
		return err
	}
	if p := (*cluster.Problem)(nil); !errors.As(ask("/v1/cluster/upgrade"), &p) || p.Code != "older_nodes" || !strings.Contains(p.Detail, "n3") {
		t.Errorf("while n3's version is unknown: %v", p)
	}
	n3.Binary = now
	expect.NoError(t, n3.Start())
	await.Nil(t, "the upgrade", func() error { return ask("/v1/cluster/upgrade") })
	await.Nil(t, "n3 to be replaced", func() error { return ask("/v1/servers/n3/replace") })
	expect.NoError(t, c.Ready(ctx))
}
