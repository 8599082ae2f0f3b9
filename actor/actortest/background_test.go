package actortest_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
)

var (
	begin  = actor.DefineCast[struct{}]("begin")
	tick   = actor.DefineCast[string]("tick")
	heard  = actor.DefineCall[struct{}, []string]("heard")
	slowly = actor.DefineCall[string, string]("slowly")
)

// recorder records its asynchronous messages.
func recorder() actor.Behavior {
	b := actor.New("recorder", func(*actor.Context, struct{}) (*[]string, error) { return new([]string), nil })
	actor.OnCast(b, begin, func(c *actor.Context, _ *[]string, _ struct{}) error {
		c.After(time.Minute, tick.With("after"))
		c.Every(50*time.Second, tick.With("every"))
		c.Monitor(c.Ref("pool", "w1"))
		return nil
	})
	actor.OnCast(b, tick, func(_ *actor.Context, s *[]string, what string) error {
		*s = append(*s, what)
		return nil
	})
	actor.OnCast(b, actor.Down, func(_ *actor.Context, s *[]string, e actor.Exit) error {
		*s = append(*s, e.Key.String()+" "+string(e.Reason))
		return nil
	})
	actor.OnCall(b, heard, func(_ *actor.Context, s *[]string, _ struct{}) ([]string, error) { return *s, nil })
	actor.OnCall(b, slowly, func(c *actor.Context, _ *[]string, text string) (string, error) {
		answer := actor.Later[string](c)
		c.Go(func(context.Context) error {
			time.Sleep(time.Hour)
			answer("at last: "+text, nil)
			return nil
		})
		return "", nil
	})
	return b
}

// Timers, monitors, background goroutines and deferred replies work without a cluster.
func TestAsynchronousMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := actortest.Start(t, recorder())
		if err := actortest.Cast(a, begin, struct{}{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(110 * time.Second)
		if m := a.Monitored(); len(m) != 1 || m[0].Key().Child != "w1" {
			t.Errorf("monitored: %v", m)
		}
		a.End(a.Monitored()[0], actor.NodeDown)
		got, err := actortest.Call(a, heard, struct{}{})
		if want := []string{"every", "after", "every", "pool/w1 node_down"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("heard %v %v, want %v", got, err, want)
		}
		if m := a.Monitored(); len(m) != 0 {
			t.Errorf("monitor after the exit: %v", m)
		}
		if text, err := actortest.Call(a, slowly, "yes"); text != "at last: yes" || err != nil {
			t.Errorf(`Call(slowly, "yes") = %q, %v; want "at last: yes"`, text, err)
		}
	})
}

func TestFuncBehavior(t *testing.T) {
	done := make(chan string, 1)
	a := actortest.Start(t, actor.Func("job", func(_ context.Context, what string) error {
		done <- what
		return nil
	}), "sweep")
	if what := <-done; what != "sweep" {
		t.Errorf("it was to %q", what)
	}
	if e := a.Stop(); e.Reason != actor.Normal && e.Reason != actor.Shutdown {
		t.Errorf("Stop() = %+v, want a normal exit or a shutdown", e)
	}
}
