// Command inboxbank has the receiving side of examples/bank as it was before cluster version 6, when
// an account needed an Inbox to recognize duplicates.
package main

import (
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
)

var (
	balance = actor.DefineCall[struct{}, int]("account.balance")
	credit  = actor.DefineCast[int]("account.credit")
)

type account struct {
	Cents int
	Inbox actor.Inbox
}

func main() {
	b := actor.New("account", func(c *actor.Context, _ struct{}) (*account, error) {
		a := &account{}
		c.Restored(a)
		c.PassivateAfter(5 * time.Second)
		return a, nil
	})
	actor.OnCall(b, balance, func(_ *actor.Context, a *account, _ struct{}) (int, error) { return a.Cents, nil })
	actor.OnCast(b, credit, func(c *actor.Context, a *account, cents int) error {
		if !a.Inbox.Accept(c) {
			return nil
		}
		a.Cents += cents
		return c.Checkpoint(a)
	})
	supnode.Main(b)
}
