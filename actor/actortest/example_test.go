package actortest_test

import (
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
)

// t stands for the parameter of a test, which an example cannot have.
var t *testing.T

func TestExample(current *testing.T) {
	t = current
	Example()
}

// This is the body of a test, which checks that a counter keeps its count across a restart.
func Example() {
	add := actor.DefineCall[int, int]("counter.add")
	counter := actor.New("counter", func(c *actor.Context, _ struct{}) (*int, error) {
		count := new(int)
		c.Restored(count)
		return count, nil
	})
	actor.OnCall(counter, add, func(c *actor.Context, count *int, by int) (int, error) {
		*count += by
		return *count, c.Checkpoint(count)
	})

	a := actortest.Start(t, counter)
	if _, err := actortest.Call(a, add, 2); err != nil {
		t.Fatal(err)
	}
	a = a.Restart()
	if count, err := actortest.Call(a, add, 1); count != 3 {
		t.Errorf("the count is %d, want 3: %v", count, err)
	}
}
