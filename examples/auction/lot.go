package main

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
)

// Bid is an offer for a lot.
type Bid struct {
	Bidder string
	Euros  int
}

// Result is the state of an auction.
type Result struct {
	Best   Bid
	Closed bool
}

// The messages of a lot.
var (
	Open     = actor.DefineCall[time.Time, struct{}]("lot.open")
	Place    = actor.DefineCall[Bid, bool]("lot.place") // reports whether the bid leads
	Inspect  = actor.DefineCall[struct{}, Result]("lot.inspect")
	closeLot = actor.DefineCast[struct{}]("lot.close")

	// ErrClosed rejects a bid after the end of the auction.
	ErrClosed = actor.RegisterError("lot.closed", errors.New("the auction is closed"))
)

// lot is the state of one auction. Version 0 kept the price in euros.
type lot struct {
	Bidder string
	Cents  int
	Closed bool
}

func (*lot) StateVersion() int { return 1 }

func (l *lot) MigrateState(_ int, old json.RawMessage) error {
	var v0 Result
	err := json.Unmarshal(old, &v0)
	*l = lot{v0.Best.Bidder, 100 * v0.Best.Euros, v0.Closed}
	return err
}

func (l *lot) result() Result { return Result{Bid{l.Bidder, l.Cents / 100}, l.Closed} }

// newLots runs one auction per key. Every handler is idempotent, so callers retry after any
// error. announce is called at least once with the final result.
func newLots(announce func(lot string, r Result)) *entity.Kind[lot] {
	lots := entity.New[lot]("lot")
	lots.Supervisor, lots.IdleTimeout = "lots", 100*time.Millisecond
	lots.OnCall(Open, func(tx *entity.Tx[lot], until time.Time) (struct{}, error) {
		tx.SetAlarm("close", until, closeLot.With(struct{}{}))
		return struct{}{}, nil
	})
	lots.OnCall(Place, func(tx *entity.Tx[lot], bid Bid) (leads bool, err error) {
		switch {
		case bid == tx.State.result().Best: // a retry
			return true, nil
		case tx.State.Closed:
			return false, ErrClosed
		case 100*bid.Euros <= tx.State.Cents:
			return false, nil
		}
		tx.State.Bidder, tx.State.Cents = bid.Bidder, 100*bid.Euros
		return true, nil
	})
	lots.OnCall(Inspect, func(tx *entity.Tx[lot], _ struct{}) (Result, error) { return tx.State.result(), nil })
	lots.OnCast(closeLot, func(tx *entity.Tx[lot], _ struct{}) error {
		if tx.State.Closed {
			announce(tx.Key(), tx.State.result())
			return nil
		}
		tx.State.Closed = true // the result is final only once this has committed, so announce it in the next alarm
		tx.SetAlarm("close", tx.Now(), closeLot.With(struct{}{}))
		return nil
	})
	return lots
}
