// V0 is the auction program before its state had a version. TestAuctionsCloseThroughKillsAndUpgrade
// in test/program upgrades a cluster from it.
package main

import (
	"fmt"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
)

type bid struct {
	Bidder string
	Euros  int
}

type lot struct {
	Best   bid
	Closed bool
}

var (
	open     = actor.DefineCall[time.Time, struct{}]("lot.open")
	place    = actor.DefineCall[bid, bool]("lot.place")
	closeLot = actor.DefineCast[struct{}]("lot.close")
)

func save(c *actor.Context, l *lot, alarms ...actor.AlarmChange) error {
	err := c.CheckpointWith(l, alarms...)
	if err != nil {
		c.Stop(err)
	}
	return err
}

func main() {
	b := actor.New("lot", func(c *actor.Context, _ struct{}) (*lot, error) {
		l := &lot{}
		c.Restored(l)
		c.PassivateAfter(100 * time.Millisecond)
		return l, nil
	})
	actor.OnCall(b, open, func(c *actor.Context, l *lot, until time.Time) (struct{}, error) {
		return struct{}{}, save(c, l, actor.SetAlarm("close", until, closeLot.With(struct{}{})))
	})
	actor.OnCall(b, place, func(c *actor.Context, l *lot, offer bid) (bool, error) {
		if l.Closed || offer.Euros <= l.Best.Euros {
			return offer == l.Best, nil
		}
		l.Best = offer
		return true, save(c, l)
	})
	actor.OnCast(b, closeLot, func(c *actor.Context, l *lot, _ struct{}) error {
		l.Closed = true
		err := c.Checkpoint(l)
		if err == nil {
			fmt.Printf("%s goes to %s for %d euros\n", c.Self().Key().Child, l.Best.Bidder, l.Best.Euros)
		}
		return err
	})
	supnode.Main(b)
}
