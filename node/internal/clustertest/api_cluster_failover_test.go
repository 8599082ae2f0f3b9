//go:build integration

package clustertest

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// changeWithFailovers runs a membership change, and kills and restarts the leader each time the set of servers
// changes.
func (c *cluster) changeWithFailovers(ctx context.Context, change func() error) (kills int) {
	c.t.Helper()
	seen := func() string {
		a, err := backend.Of(c.nodes["a2"]).Read(node.WithLeaderTimeout(ctx, 200*time.Millisecond), backend.Query{Kind: backend.QueryServers})
		if err != nil {
			return ""
		}
		all := ""
		for _, s := range a.Servers {
			all += fmt.Sprintf("%s %t, ", s.ID, s.Role == "joining")
		}
		return all
	}
	was := seen()
	done := make(chan error, 1)
	go func() { done <- change() }()
	for {
		// Do not kill a server that is being reinstalled. Another will lead soon, or the change will
		// finish.
		if now, leader := seen(), c.nodes["a2"].Status().Leader; now != "" && now != was && c.nodes[leader] != nil {
			was = now
			c.stop(leader)
			c.start(leader)
			kills++
		}
		select {
		case err := <-done:
			if err != nil {
				c.t.Fatal(err)
			}
			return kills
		case <-time.After(time.Millisecond):
		}
	}
}

// B4: a server is reinstalled under a leader that joined later. Its config file does not list the
// leader, whose own file has a different list.
func TestWipedServerFindsUnlistedLeader(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, 1, func(cfg *node.Config) {
			if cfg.Name == "a1" {
				cfg.Servers = cfg.Servers[:1]
			}
		})
		c.start("n1", "n2", "n3", "a1")
		c.ready()
		ctx := bounded(t, await.Timeout)
		if _, err := c.nodes["n1"].AddServer(ctx, "a1"); err != nil {
			t.Fatal(err)
		}
		await.Nil(t, "a1 to lead", func() error { // on a busy machine an election takes longer than a leader waits for it
			_, err := c.nodes["n1"].TransferLeadership(ctx, "a1")
			return err
		})
		c.stop("n2")
		if err := os.RemoveAll(c.configs["n2"].DataDir); err != nil {
			t.Fatal(err)
		}
		replaced := make(chan error, 1)
		go func() { _, err := c.nodes["n1"].ReplaceServer(ctx, "n2"); replaced <- err }()
		c.start("n2")
		if err := <-replaced; err != nil {
			t.Fatal(err)
		}
		c.servers(ctx, "a1", "n1", "n2", "n3")
	})
}

// B3, B4, B6: a server joins, is reinstalled and leaves while clients write, and the leader is killed
// at every step. Acknowledged writes survive, and a command on an uninvolved node is unaffected.
func TestLeaderDiesAtEveryMembershipStep(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	c := newCluster(t, 3, 2, func(cfg *node.Config) { cfg.LeaseTTL = min(3*cfg.LeaseTTL, fsm.MaxLeaseTTL) }) // two leaders in a row may fail before a lease is renewed
	c.start("n1", "n2", "n3", "a1", "a2")
	c.ready()
	ctx := bounded(t, await.Timeout)
	through := c.nodes["a2"]
	start := func(name string, children ...sup.ChildSpec) error {
		_, err := backend.Of(through).Do(ctx, fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: sup.Spec{Name: sup.Name(name), Children: children}}}, "")
		return err
	}
	w := sleeper("w")
	w.Selector = sup.OnNode("a2")
	if err := start("quiet", w); err != nil {
		t.Fatal(err)
	}
	quiet := func() uint64 {
		a, err := backend.Of(through).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "quiet", Child: "w"})
		if err != nil || a.Child.Status != sup.StatusRunning {
			t.Fatalf("%+v %v", a.Child, err)
		}
		return a.Child.Incarnation
	}
	was := quiet()

	var writing sync.WaitGroup
	writes, stop := context.WithCancel(ctx)
	var acknowledged []sup.Name
	writing.Go(func() {
		for i := 0; writes.Err() == nil || len(acknowledged) < 50 && ctx.Err() == nil; i++ { // a slow machine has written less by then
			if name := fmt.Sprintf("s%d", i); start(name) == nil {
				acknowledged = append(acknowledged, sup.Name(name))
			}
			select {
			case <-time.After(20 * time.Millisecond):
			case <-writes.Done():
			}
		}
	})
	kills := c.changeWithFailovers(ctx, func() error { _, err := through.AddServer(ctx, "a1"); return err })
	c.servers(ctx, "a1", "n1", "n2", "n3")

	c.stop("n2")
	if err := os.RemoveAll(c.configs["n2"].DataDir); err != nil {
		t.Fatal(err)
	}
	again := make(chan error, 1)
	var reinstalled *node.Node
	go func() {
		var err error
		reinstalled, err = node.Start(ctx, c.configs["n2"])
		again <- err
	}()
	kills += c.changeWithFailovers(ctx, func() error { _, err := through.ReplaceServer(ctx, "n2"); return err })
	if err := <-again; err != nil {
		t.Fatal(err)
	}
	if err := reinstalled.Close(); err != nil {
		t.Fatal(err)
	}
	c.start("n2")
	c.servers(ctx, "a1", "n1", "n2", "n3")

	leads := c.leader()
	remove := func() error { return through.RemoveServer(ctx, leads) }
	add := func() error { _, err := through.AddServer(ctx, leads); return err }
	kills += c.changeWithFailovers(ctx, remove)
	for kills < 5 { // a busy machine does not see every step
		kills += c.changeWithFailovers(ctx, add) + c.changeWithFailovers(ctx, remove)
	}
	stop()
	writing.Wait()
	if len(acknowledged) < 50 {
		t.Errorf("%d writes were acknowledged", len(acknowledged))
	}
	for _, name := range acknowledged {
		if _, err := backend.Of(through).Read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: name}); err != nil {
			t.Errorf("%s was acknowledged: %v", name, err)
		}
	}
	if now := quiet(); now != was {
		t.Errorf("the command on a2 was started again: incarnation %d, before %d", now, was)
	}
}
