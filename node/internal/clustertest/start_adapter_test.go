package clustertest

import (
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
)

// A monitoring actor is notified once when a remote child exits, and immediately if the child is not
// running.
func TestActorMonitorsChildrenOnOtherNodes(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		watch := actor.DefineCall[actor.Ref, bool]("watcher.watch")
		downs := make(chan actor.Exit, 10)
		behaviors := greeters()
		b := actor.New("watcher", func(*actor.Context, struct{}) (int, error) { return 0, nil })
		actor.OnCall(b, watch, func(c *actor.Context, _ int, r actor.Ref) (bool, error) { c.Monitor(r); return true, nil })
		actor.OnCast(b, actor.Down, func(_ *actor.Context, _ int, e actor.Exit) error { downs <- e; return nil })
		behaviors.Register(b)
		c := newCluster(t, 3, 0, func(cfg *node.Config) {
			cfg.Behaviors = behaviors
			cfg.Exec.Enabled = false
		})
		c.start("n1", "n2", "n3")
		c.ready()
		ctx := bounded(t, await.Timeout)
		watcher := sup.ChildSpec{ID: "watcher", Behavior: "watcher", Selector: sup.OnNode("n1")}
		if _, err := backend.Of(c.nodes["n1"]).Do(ctx, startSupervisor(greets("w2", `{}`, "n2"), watcher), ""); err != nil {
			t.Fatal(err)
		}
		first := c.child("w2").Incarnation
		ask := func(r actor.Ref) {
			t.Helper()
			if _, err := watch.Call(ctx, c.nodes["n1"].Ref("pool", "watcher"), r); err != nil {
				t.Fatal(err)
			}
		}
		down := func(inc uint64, reason actor.Reason) {
			t.Helper()
			select {
			case e := <-downs:
				if e.Key.Child != "w2" || uint64(e.Incarnation) != inc || e.Reason != reason {
					t.Errorf("got %+v, want incarnation %d, %s", e, inc, reason)
				}
			case <-ctx.Done():
				t.Fatal("no notification")
			}
		}
		ask(actor.RefTo("pool", "w2").PinnedTo(actor.Incarnation(first)))
		if err := burst.Cast(ctx, c.nodes["n2"].Ref("pool", "w2"), "a bad day"); err != nil {
			t.Fatal(err)
		}
		select {
		case e := <-downs: // reports the crash or, if the lookup came later, that the child is gone
			if uint64(e.Incarnation) != first || e.Reason != actor.Error && e.Reason != actor.Gone {
				t.Errorf("%+v", e)
			}
		case <-ctx.Done():
			t.Fatal("no notification")
		}
		ask(actor.RefTo("pool", "w2").PinnedTo(actor.Incarnation(first)))
		down(first, actor.Gone)
	})
}
