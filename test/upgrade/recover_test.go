//go:build integration

package upgrade

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// formatOne lets the tests of servers.v1.tar.gz take turns. Two nodes with one ID kill each other's
// processes as leftovers.
var formatOne sync.Mutex

// unpackFormatOne prepares three servers of version 1, of which only the named ones have their disks.
func unpackFormatOne(t *testing.T, survivors ...string) *harness.Cluster {
	formatOne.Lock()
	t.Cleanup(formatOne.Unlock)
	c := harness.New(t, harness.Config{})
	c.Unpack("testdata/servers.v1.tar.gz", survivors...)
	for _, name := range c.Others(survivors...) {
		c.Must(os.RemoveAll(c.Node(name).Data))
	}
	return c
}

// This version recovers a cluster of version 1 after quorum loss (Q1, Q4, E1). Its servers
// can be replaced once it is upgraded. Restoring an earlier backup undoes the upgrade.
func TestClusterOfReleasedVersionIsRecovered(t *testing.T) {
	t.Parallel()
	c := unpackFormatOne(t, "n1")
	ctx := deadline(t)
	client := c.Client()
	defer client.Close()
	n1, n2, backup := c.Node("n1"), c.Node("n2"), filepath.Join(t.TempDir(), "backup")
	replace := func() error {
		_, err := client.Do(ctx, http.MethodPost, "/v1/servers/n2/replace", nil, nil, nil, "")
		return err
	}
	for _, from := range [][]string{{"--lost", "n2,n3"}, {"--from", backup}} {
		for _, n := range []*cluster.Node{n1, n2} {
			if err := n.Kill(); err != nil && !errors.Is(err, cluster.ErrNotRunning) {
				t.Fatal(err)
			}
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

// E1, B4: a server of a cluster of version 1 loses its disk. No server can be replaced before the upgrade,
// which does not wait for the lost one.
func TestDiskIsLostBeforeUpgrade(t *testing.T) {
	t.Parallel()
	c := unpackFormatOne(t, "n1", "n2")
	c.StartNodes("n1", "n2")
	ctx := deadline(t)
	client := c.Client()
	defer client.Close()
	ask := func(path string) error {
		_, err := client.Do(ctx, http.MethodPost, path, nil, nil, nil, "")
		return err
	}
	if p := (*cluster.Problem)(nil); !errors.As(ask("/v1/cluster/upgrade"), &p) || p.Code != "older_nodes" || !strings.Contains(p.Detail, "n3") {
		t.Errorf("while n3's version is unknown: %v", p)
	}
	expect.NoError(t, c.Node("n3").Start())
	await.Nil(t, "the upgrade", func() error { return ask("/v1/cluster/upgrade") })
	await.Nil(t, "n3 to be replaced", func() error { return ask("/v1/servers/n3/replace") })
	expect.NoError(t, c.Ready(ctx))
}
