package main

import (
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
)

// Payment moves cents to another account, which is opened if it does not exist.
type Payment struct {
	To    string
	Cents int
}

// The messages of an account. The calls reply with its balance.
var (
	Deposit = actor.DefineCall[int, int]("account.deposit")
	Pay     = actor.DefineCall[Payment, int]("account.pay")
	Balance = actor.DefineCall[struct{}, int]("account.balance")
	credit  = actor.DefineCast[int]("account.credit")

	// ErrRejected means that the amount is invalid, or that the funds are insufficient.
	ErrRejected = actor.RegisterError("bank.rejected", errors.New("the payment is rejected"))
)

type account struct {
	Cents int
}

var accounts = newAccounts(5 * time.Second)

func newAccounts(idle time.Duration) *entity.Kind[account] {
	k := entity.New[account]("account")
	k.Supervisor, k.IdleTimeout = "accounts", idle
	k.OnCall(Balance, func(tx *entity.Tx[account], _ struct{}) (int, error) { return tx.State.Cents, nil })
	k.OnCall(Deposit, func(tx *entity.Tx[account], cents int) (int, error) {
		if cents <= 0 {
			return 0, ErrRejected
		}
		tx.State.Cents += cents
		return tx.State.Cents, nil
	})
	k.OnCall(Pay, func(tx *entity.Tx[account], p Payment) (int, error) {
		if p.Cents <= 0 || p.Cents > tx.State.Cents {
			return 0, ErrRejected
		}
		tx.State.Cents -= p.Cents
		tx.Send(k.Ref(tx, p.To), credit.With(p.Cents))
		return tx.State.Cents, nil
	})
	k.OnCast(credit, func(tx *entity.Tx[account], cents int) error {
		tx.State.Cents += cents
		return nil
	})
	return k
}
