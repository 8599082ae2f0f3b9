package actor_test

import (
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
)

func TestWhenTerminateCanSaveAfterAPanic(t *testing.T) {
	type none = struct{}
	var (
		deposit = actor.DefineCall[bool, none]("account.deposit") // saves if true
		arm     = actor.DefineCall[none, none]("account.arm")
		charge  = actor.DefineCast[none]("account.charge")
	)
	account := actor.New("account", func(*actor.Context, none) (*int, error) { return new(int), nil })
	actor.OnCall(account, deposit, func(c *actor.Context, balance *int, saves bool) (_ none, err error) {
		*balance += 100
		if saves {
			err = c.Checkpoint(balance)
		}
		return none{}, err
	})
	actor.OnCall(account, arm, func(c *actor.Context, _ *int, _ none) (none, error) {
		return none{}, c.SetAlarm("fee", c.Now().AddDate(1, 0, 0), charge.With(none{}))
	})
	actor.OnCast(account, charge, func(_ *actor.Context, balance *int, _ none) error {
		*balance -= 10
		panic("a bug")
	})
	actor.OnTerminate(account, func(c *actor.Context, balance *int, _ actor.Reason) { _ = c.Checkpoint(balance) })

	cast := func(a *actortest.Actor) { _ = actortest.Cast(a, charge, none{}) }
	for name, c := range map[string]struct {
		checkpoints bool
		crash       func(*actortest.Actor)
		want        int
	}{
		"an actor that saves only in Terminate": {false, cast, 90},
		"an actor that has saved before":        {true, cast, 100},
		"a durable message":                     {false, func(a *actortest.Actor) { _ = actortest.Deliver(a, charge, none{}) }, 0},
		"an alarm": {false, func(a *actortest.Actor) {
			_, _ = actortest.Call(a, arm, none{}) // FireAlarm fails the test if there is no alarm
			a.FireAlarm("fee")
		}, 0},
	} {
		a := actortest.Start(t, account)
		if _, err := actortest.Call(a, deposit, c.checkpoints); err != nil {
			t.Fatal(err)
		}
		c.crash(a)
		exit, saved := a.Stop(), 0
		if a.Kept(&saved); saved != c.want || exit.Reason != actor.Error {
			t.Errorf("%s: saved %d, want %d; exit: %s", name, saved, c.want, exit)
		}
	}
}
