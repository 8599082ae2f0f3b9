//go:build integration

package clustertest

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/datadir/store"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// Each removal alone leaves a quorum; all three together would not.
func TestConcurrentServerRemovalsKeepQuorum(t *testing.T) {
	machine.SkipUnlessLong(t)
	if testing.Short() {
		t.Skip("runs five servers")
	}
	t.Parallel()
	c := supnodetest.Start(t, 5)
	ctx, lead := bounded(t, await.Timeout), c.Leader()
	followers := slices.DeleteFunc(c.Names(), func(n sup.NodeName) bool { return n == lead })
	c.CutOff(followers[0])
	var removed atomic.Int32
	var wg sync.WaitGroup
	for _, name := range followers[1:] {
		wg.Go(func() {
			if err := c.Node(lead).RemoveServer(ctx, name); err == nil {
				removed.Add(1)
			} else if code(err) != sup.CodeNodeInUse {
				t.Errorf("remove %s: %v", name, err)
			}
		})
	}
	wg.Wait()
	if _, err := c.Node(lead).Nodes(ctx); err != nil || removed.Load() == 0 || removed.Load() == 3 {
		t.Errorf("%d servers were removed; then a read gave %v", removed.Load(), err)
	}
}

func TestDivergedServerIsReported(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a server")
	}
	t.Parallel()
	c := newCluster(t, 3, 0, nil)
	c.start("n1", "n2", "n3")
	c.ready()
	ctx, odd := bounded(t, await.Timeout), c.follower()
	c.stop(odd)

	// Change the bootstrap entry on one disk and give it valid checksums.
	disk, err := store.Open(store.Options{Dir: filepath.Join(c.configs[odd].DataDir, "raft"), Fatal: func(err error) { t.Fatal(err) }})
	if err != nil {
		t.Fatal(err)
	}
	e := raft.Log{Type: raft.LogNoop}
	for err == nil && e.Type != raft.LogCommand {
		err = disk.Log().GetLog(e.Index+1, &e)
	}
	entry, err := fsm.Decode(e.Data)
	if err != nil {
		t.Fatal(err)
	}
	entry.Commands[0].Bootstrap.Settings.EventHistory++
	e.Extensions = nil
	e.Data, err = fsm.Encode(entry, 1)
	if err := errors.Join(err, disk.Log().StoreLog(&e), disk.Close()); err != nil {
		t.Fatal(err)
	}
	for n := c.nodes[c.leader()]; n.Status().AppliedIndex < 64; { // the first digest
		if err := n.Upgrade(ctx); err != nil {
			t.Fatal(err)
		}
	}
	restarted, err := node.Start(ctx, c.configs[odd])
	if err != nil {
		t.Fatal(err)
	}
	defer restarted.Close()
	reports := func(n *node.Node, ready bool, count float64) bool {
		r := n.Ready()
		families, _ := n.Metrics().Gather()
		for _, f := range families {
			if f.GetName() == "supnode_raft_diverged_peers" && f.Metric[0].Gauge.GetValue() == count {
				return r.Ready == ready && slices.ContainsFunc(r.Checks, func(c node.Check) bool { return c.Name == "consistency" && !c.OK })
			}
		}
		return false
	}
	await.True(t, "the outvoted server is not ready", func() bool { return reports(restarted, false, 2) })
	for _, n := range c.nodes {
		await.True(t, "the others report it and stay ready", func() bool { return reports(n, true, 1) })
	}
}

// The agent first appears after a restore, so it knows the common ancestor only from its server.
func TestAgentFollowsSecondRestoreAndOutlivesRebuild(t *testing.T) {
	machine.SkipUnlessLong(t)
	if testing.Short() {
		t.Skip("waits for leases to expire")
	}
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, 1, nil)
		c.start("n1")
		c.ready()
		ctx, dir := bounded(t, 3*await.Timeout), c.configs["n1"].DataDir
		save := func() *bytes.Buffer {
			var b bytes.Buffer
			image, err := c.nodes["n1"].Backup(ctx)
			if err == nil {
				_, err = image.WriteTo(&b)
			}
			if err != nil {
				t.Fatal(err)
			}
			return &b
		}
		wipe := func() {
			c.stop("n1")
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
		}
		backup := save().Bytes()
		restore := func(above uint64) error {
			r, err := backend.PrepareRecovery(ctx, backend.RecoveryOptions{
				Dir: dir, Node: "n1", From: "memory", Backup: bytes.NewBuffer(backup), AboveToken: above,
			})
			if err != nil {
				return err
			}
			_, err = r.Commit(time.Now())
			return errors.Join(err, r.Close())
		}
		wantGeneration := func(want uint64) {
			t.Helper()
			await.True(t, "a1 joins", func() bool {
				a, err := backend.Of(c.nodes["n1"]).Read(ctx, backend.Query{Kind: backend.QueryNode, Node: "a1"})
				return err == nil && a.Node.Status == "up"
			})
			c.ready()
			if s, err := fsm.Restore(save()); err != nil || s.Gen() < want {
				t.Fatalf("the generation is below %d (%v)", want, err)
			}
		}

		wipe()
		if err := restore(8191 << 40); err == nil || !strings.Contains(err.Error(), "limit is 8191") {
			t.Errorf("token in the last generation: %v", err)
		}
		if err := restore(7<<40 + 123); err != nil {
			t.Fatal(err)
		}
		c.start("n1", "a1")
		wantGeneration(8)

		wipe()
		if err := restore(0); err != nil {
			t.Fatal(err)
		}
		c.start("n1")
		wantGeneration(9)

		wipe()
		c.start("n1")
		if nodes, err := c.nodes["n1"].Nodes(ctx); err != nil || len(nodes) != 1 {
			t.Fatalf("nodes of the rebuilt cluster: %v, %v", nodes, err)
		}
		if slices.ContainsFunc(c.nodes["a1"].Ready().Checks, func(c node.Check) bool { return c.Name == "lease" && c.OK }) {
			t.Error("the rebuilt cluster accepts requests while the old agent holds a lease")
		}
	})
}
