package main

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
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

// save commits a change. After an error the outcome is unknown, so the actor restarts from its checkpoint.
func save(c *actor.Context, state any, alarms ...actor.AlarmChange) error {
	err := c.CheckpointWith(state, alarms...)
	if err != nil {
		c.Stop(err)
	}
	return err
}

// lotBehavior runs one auction per key. Every handler is idempotent, so callers retry after any
// error. announce is called at least once with the final result.
func lotBehavior(announce func(lot string, r Result)) actor.Behavior {
	result := func(l *lot) Result { return Result{Bid{l.Bidder, l.Cents / 100}, l.Closed} }
	b := actor.New("lot", func(c *actor.Context, _ struct{}) (*lot, error) {
		l := &lot{}
		c.Restored(l)
		c.PassivateAfter(100 * time.Millisecond)
		return l, nil
	})
	actor.OnCall(b, Open, func(c *actor.Context, l *lot, until time.Time) (struct{}, error) {
		return struct{}{}, save(c, l, actor.SetAlarm("close", until, closeLot.With(struct{}{})))
	})
	actor.OnCall(b, Place, func(c *actor.Context, l *lot, bid Bid) (leads bool, err error) {
		switch {
		case bid == result(l).Best: // a retry
			return true, nil
		case l.Closed:
			return false, ErrClosed
		case 100*bid.Euros <= l.Cents:
			return false, nil
		}
		l.Bidder, l.Cents = bid.Bidder, 100*bid.Euros
		return true, save(c, l)
	})
	actor.OnCall(b, Inspect, func(_ *actor.Context, l *lot, _ struct{}) (Result, error) { return result(l), nil })
	actor.OnCast(b, closeLot, func(c *actor.Context, l *lot, _ struct{}) error {
		l.Closed = true
		if err := c.Checkpoint(l); err != nil {
			return err // the alarm is retried
		}
		announce(c.Self().Key().Child, result(l))
		return nil
	})
	return b
}
