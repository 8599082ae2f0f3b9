package actors

import (
	"errors"

	"github.com/supnode/supnode/actor"
)

// name is the name of the behavior.
const name = "bench"

var (
	crash = actor.DefineCast[struct{}]("bench.crash")
	touch = actor.DefineCast[struct{}]("bench.touch")
)

var errAsked = errors.New("asked to crash")

// behavior records timestamps in the slot whose index is its argument.
func behavior(b *timestamps, node int) *actor.Typed[*slot] {
	t := actor.New(name, func(_ *actor.Context, i int) (*slot, error) {
		p := &b.slots[i]
		now(&p.start[node])
		return p, nil
	})
	actor.OnCast(t, crash, func(_ *actor.Context, p *slot, _ struct{}) error {
		now(&p.crash)
		return errAsked
	})
	actor.OnCast(t, touch, func(_ *actor.Context, p *slot, _ struct{}) error {
		now(&p.touched[node])
		return nil
	})
	handleCheckpoints(t)
	actor.OnCall(t, echo, func(_ *actor.Context, _ *slot, n int) (int, error) { return n, nil })
	actor.OnCast(t, tally, func(*actor.Context, *slot, int) error { return nil })
	actor.OnTerminate(t, func(_ *actor.Context, p *slot, _ actor.Reason) { now(&p.stop) })
	return t
}
