package actortest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/supervisor"
)

var (
	hire  = actor.DefineCall[int, int]("hire")
	ended = actor.DefineCast[supervisor.ChildID]("ended")
)

// manager starts a supervisor and adds a child whenever one exits.
func manager() actor.Behavior {
	hands := func(c *actor.Context) (*supervisor.Handle, error) {
		h, err := supervisor.Find(c, c.Cluster(), "hands")
		if missing := new(supervisor.SupervisorNotFoundError); errors.As(err, &missing) {
			template := supervisor.ChildSpec{Behavior: "hand"}
			return supervisor.Start(c, c.Cluster(), supervisor.Options{Name: "hands", Strategy: supervisor.SimpleOneForOne, ChildTemplate: &template})
		}
		return h, err
	}
	b := actor.New("manager", func(c *actor.Context, _ struct{}) (struct{}, error) {
		self := c.Self()
		c.Go(func(ctx context.Context) error {
			return c.Cluster().Follow(ctx, 0, func(e supervisor.Event) error {
				if e.Type == supervisor.EventChildStopped {
					return ended.Cast(ctx, self, e.Child)
				}
				return nil
			})
		})
		return struct{}{}, nil
	})
	actor.OnCall(b, hire, func(c *actor.Context, _ struct{}, n int) (int, error) {
		h, err := hands(c)
		for i := 0; err == nil && i < n; i++ {
			_, err = h.StartChildArgs(c, i)
		}
		if err != nil {
			return 0, err
		}
		count, err := h.CountChildren(c)
		return count.Active, err
	})
	actor.OnCast(b, ended, func(c *actor.Context, _ struct{}, _ supervisor.ChildID) error {
		h, err := hands(c)
		if err == nil {
			_, err = h.StartChildArgs(c)
		}
		return err
	})
	return b
}

func TestBehaviorUsesFakeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := actortest.Start(t, manager())
		if n, err := actortest.Call(a, hire, 3); n != 3 || err != nil {
			t.Errorf("hired: %d %v", n, err)
		}
		a.Cluster().Emit(supervisor.Event{Type: supervisor.EventChildStopped, Supervisor: "hands", Child: "child_1"})
		synctest.Wait()
		if err := a.Cluster().PutName(t.Context(), "first", a.Cluster().Ref("hands", "child_1")); err != nil {
			t.Error(err)
		}
		taken := new(supervisor.NameTakenError)
		if err := a.Cluster().PutName(t.Context(), "first", a.Cluster().Ref("hands", "child_2")); !errors.As(err, &taken) {
			t.Errorf("duplicate name: %v", err)
		}
		if r, err := a.Cluster().Named(t.Context(), "first"); err != nil || r.Key().Child != "child_1" {
			t.Errorf("first: %v %v", r, err)
		}
		all, err := a.Cluster().Children(t.Context(), "hands")
		switch {
		case err != nil:
			t.Errorf("Children(hands) failed: %v", err)
		case len(all) != 4 || all[3].ID != "child_4":
			t.Errorf("Children(hands) = %+v, want four that end with child_4", all)
		case string(all[1].Args[0]) != "1":
			t.Errorf("the second child has the argument %s, want 1", all[1].Args[0])
		}
	})
}
