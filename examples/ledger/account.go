package main

import (
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
)

// Entry changes a balance. Each teller numbers its entries and has one outstanding at a time, so an
// account can recognize a retry.
type Entry struct {
	Teller string
	Seq    int
	Amount int
}

// The messages of an account. Both reply with the balance.
var (
	Post    = actor.DefineCall[Entry, int]("account.post")
	Balance = actor.DefineCall[struct{}, int]("account.balance")
)

// ErrInsufficientFunds is registered so that errors.Is recognizes it in other processes.
var ErrInsufficientFunds = actor.RegisterError("ledger.insufficient_funds", errors.New("insufficient funds"))

type account struct {
	Balance int
	Last    map[string]receipt // by teller
}

type receipt struct {
	Seq      int
	Rejected bool
}

func accountBehavior(idle time.Duration) actor.Behavior {
	b := actor.New("account", func(c *actor.Context, _ struct{}) (*account, error) {
		a := &account{Last: map[string]receipt{}}
		c.Restored(a)
		c.PassivateAfter(idle)
		return a, nil
	})
	actor.OnCall(b, Balance, func(_ *actor.Context, a *account, _ struct{}) (int, error) { return a.Balance, nil })
	actor.OnCall(b, Post, func(c *actor.Context, a *account, e Entry) (int, error) {
		if e.Seq > a.Last[e.Teller].Seq {
			r := receipt{Seq: e.Seq, Rejected: a.Balance+e.Amount < 0}
			if a.Last[e.Teller] = r; !r.Rejected {
				a.Balance += e.Amount
			}
			if err := c.Checkpoint(a); err != nil {
				c.Stop(err) // restart from whatever was committed
				return 0, err
			}
		}
		if a.Last[e.Teller].Rejected {
			return 0, ErrInsufficientFunds
		}
		return a.Balance, nil
	})
	return b
}

// auditorBehavior logs the failures of one account, across all its restarts.
func auditorBehavior() actor.Behavior {
	b := actor.New("auditor", func(c *actor.Context, account actor.Ref) (struct{}, error) {
		c.Watch(account)
		return struct{}{}, nil
	})
	actor.OnCast(b, actor.Up, func(c *actor.Context, _ struct{}, account actor.Ref) error {
		c.Logger().Debug("account is active", "account", account)
		return nil
	})
	actor.OnCast(b, actor.Down, func(c *actor.Context, _ struct{}, e actor.Exit) error {
		if e.Reason != actor.Shutdown {
			c.Logger().Warn("account failed", "account", e.Key, "reason", e.Reason)
		}
		return nil
	})
	return b
}
