//go:build integration

package clustertest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// Adopt stands in for a cloned machine, whose copy of the directory passes the check at startup.
func TestP5CopyOfLiveNodeIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, func(cfg *node.Config) { cfg.Exec = node.ExecConfig{} })
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	for _, name := range []sup.NodeName{"n1", "a1"} {
		cfg := c.configs[name]
		cfg.DataDir, cfg.RPC.Listen = filepath.Join(t.TempDir(), "copy"), machine.Addrs(1)[0]
		c.stop(name)
		if err := os.CopyFS(cfg.DataDir, os.DirFS(c.configs[name].DataDir)); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(cfg.DataDir, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := identity.Adopt(cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		first, err := identity.Open(t.Context(), identity.Options{Dir: cfg.DataDir}) // a start that ended before the check
		if err != nil {
			t.Fatal(err)
		}
		first.Close()
		c.start(name)
		c.ready()

		clone, err := node.Start(bounded(t, time.Minute), cfg)
		if err == nil {
			defer clone.Close()
			if name == "n1" {
				t.Fatal("the copy of a server started Raft")
			}
			await.True(t, "the copy stops", func() bool { return clone.Err() != nil })
			err = clone.Close()
		}
		if want := "is already running at " + c.configs[name].RPC.Listen; !strings.Contains(err.Error(), want) {
			t.Errorf("the copy of %s failed with %q; want %q", name, err, want)
		}
	}
}
