package main

import (
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
)

// Payment moves cents to another account, which is opened if it does not exist.
type Payment struct {
	To    supervisor.ChildID
	Cents int
}

// The messages of an account. The calls reply with its balance.
var (
	Deposit = actor.DefineCall[int, int]("account.deposit")
	Pay     = actor.DefineCall[Payment, int]("account.pay")
	Balance = actor.DefineCall[struct{}, int]("account.balance")
	credit  = actor.DefineCast[int]("account.credit")

	// ErrRejected means that the amount or the payee is invalid, or that the funds are insufficient.
	ErrRejected = actor.RegisterError("bank.rejected", errors.New("the payment is rejected"))
)

var accounts = supervisor.Options{
	Name: "accounts", Strategy: supervisor.SimpleOneForOne, Selector: supervisor.RoundRobin,
	ChildTemplate: &supervisor.ChildSpec{Behavior: "account"},
}

type account struct {
	Cents int
}

func accountBehavior(idle time.Duration) actor.Behavior {
	b := actor.New("account", func(c *actor.Context, _ struct{}) (*account, error) {
		a := &account{}
		c.Restored(a)
		c.PassivateAfter(idle)
		return a, nil
	})
	actor.OnCall(b, Balance, func(_ *actor.Context, a *account, _ struct{}) (int, error) { return a.Cents, nil })
	actor.OnCall(b, Deposit, func(c *actor.Context, a *account, cents int) (int, error) {
		if cents <= 0 {
			return a.Cents, ErrRejected
		}
		a.Cents += cents
		return a.Cents, c.Checkpoint(a)
	})
	actor.OnCall(b, Pay, func(c *actor.Context, a *account, p Payment) (int, error) {
		if p.Cents <= 0 || p.Cents > a.Cents || !p.To.Valid() || p.To.IsGenerated() {
			return a.Cents, ErrRejected
		}
		a.Cents -= p.Cents
		payee := c.Ref(string(accounts.Name), string(p.To)).OrStart()
		return a.Cents, c.CheckpointWith(a, actor.Send(payee, credit.With(p.Cents)))
	})
	actor.OnCast(b, credit, func(c *actor.Context, a *account, cents int) error {
		c.Accept()
		a.Cents += cents
		return c.Checkpoint(a)
	})
	return b
}
