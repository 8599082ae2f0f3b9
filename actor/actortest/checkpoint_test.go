package actortest_test

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
)

var plus = actor.DefineCall[int, int]("add")

// sum checkpoints its running total.
func sum() actor.Behavior {
	b := actor.New("sum", func(c *actor.Context, _ struct{}) (*int, error) {
		n := new(int)
		c.Restored(n)
		return n, nil
	})
	actor.OnCall(b, plus, func(c *actor.Context, n *int, more int) (int, error) {
		*n += more
		return *n, c.Checkpoint(*n)
	})
	return b
}

func TestCheckpointOutlivesItsIncarnation(t *testing.T) {
	a := actortest.Start(t, sum())
	var kept int
	if a.Kept(&kept) {
		t.Error("a new actor already has a checkpoint")
	}
	switch n, err := actortest.Call(a, plus, 3); {
	case n != 3 || err != nil:
		t.Errorf("Call(plus, 3) = %d, %v; want 3", n, err)
	case !a.Kept(&kept):
		t.Error("Kept found no checkpoint after the call, want one")
	case kept != 3:
		t.Errorf("the checkpoint is %d, want 3", kept)
	}
	if n, err := actortest.Call(actortest.Resume(t, sum(), kept), plus, 4); n != 7 || err != nil {
		t.Errorf("the next incarnation: %d %v", n, err)
	}
}

func TestInvalidCheckpoints(t *testing.T) {
	var keep = actor.DefineCall[int, struct{}]("keep")
	b := actor.New("large", func(c *actor.Context, _ struct{}) (struct{}, error) { return struct{}{}, nil })
	actor.OnCall(b, keep, func(c *actor.Context, _ struct{}, n int) (struct{}, error) {
		if n < 0 {
			return struct{}{}, c.Checkpoint(func() {})
		}
		return struct{}{}, c.Checkpoint(strings.Repeat("x", n))
	})
	a := actortest.Start(t, b)
	for n, words := range map[int]string{actor.MaxCheckpoint: "limit is 65536", -1: "as JSON"} {
		if _, err := actortest.Call(a, keep, n); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("Call(keep, %d) returned %v, want an error that contains %q", n, err, words)
		}
		a = a.Restart() // a failed checkpoint ends the incarnation
	}
	if _, err := actortest.Call(a, keep, actor.MaxCheckpoint-2); err != nil {
		t.Error(err)
	}
}

func TestSecretIsSuppliedAndIsNoArgument(t *testing.T) {
	var got []string
	b := actor.New("mailer", func(c *actor.Context, host string) (int, error) {
		password, _ := c.Secret("PASSWORD")
		got = append(got, host+" "+string(password))
		return 0, nil
	})
	actortest.Start(t, b, actortest.Secret("PASSWORD", "open"), "smtp").Restart()
	if len(got) != 2 || got[0] != "smtp open" || got[1] != got[0] {
		t.Errorf(`init saw %q, want "smtp open" at the start and at the restart`, got)
	}
}
