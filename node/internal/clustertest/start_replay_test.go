//go:build integration

package clustertest

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

// A second Bootstrap would have the format of the running release, so the previous one could not read the log.
func TestRestartedServerProposesNoSecondBootstrap(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, 0, nil)
		for range 6 {
			c.start("n1")
			c.leader()
			c.stop("n1")
		}

		disk, err := store.Open(store.Options{Dir: filepath.Join(c.configs["n1"].DataDir, "raft"), Fatal: func(err error) { t.Error(err) }})
		expect.NoError(t, err)
		defer disk.Close()
		last, err := disk.Log().LastIndex()
		expect.NoError(t, err)
		bootstraps := 0
		for index := range last {
			var e raft.Log
			expect.NoError(t, disk.Log().GetLog(index+1, &e))
			if e.Type != raft.LogCommand {
				continue
			}
			entry, err := fsm.Decode(e.Data)
			expect.NoError(t, err)
			if len(entry.Commands) > 0 && entry.Commands[0].Bootstrap != nil {
				bootstraps++
			}
		}
		if bootstraps != 1 {
			t.Errorf("the log has %d bootstraps", bootstraps)
		}
	})
}
