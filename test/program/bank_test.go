//go:build integration

package program

import (
	"context"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

var balance = actor.DefineCall[struct{}, int]("account.balance")

// Before cluster version 6, senders stored their durable messages, and recipients had an Inbox. In the
// fixture, alice holds two messages each for bob and carol, who are stopped. See testdata/README.md.
func TestMessagesOfReleasedProgramArrive(t *testing.T) {
	t.Parallel()
	nodes := harness.New(t, harness.Config{Binary: machine.Program(t, "test/program/inboxbank"), Nodes: 1, Settings: "exec: null"})
	nodes.Unpack("testdata/bank.v5.tar.gz", "n1")
	nodes.StartNodes("n1")
	c, err := client.New(client.Config{Addrs: []string{nodes.Node("n1").Admin}})
	nodes.Must(err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	receives := func(id sup.ChildID, left int) {
		t.Helper()
		nodes.CLI("children", "restart", "accounts/"+string(id))
		await.True(t, "the messages are delivered", func() bool {
			list, err := c.Alarms(ctx, sup.Key{Supervisor: "accounts"}, false)
			return err == nil && len(list) == left
		})
		if got, err := balance.Call(ctx, c.Ref("accounts", id), struct{}{}); got != 11 {
			t.Fatalf("%s has %d cents: %v", id, got, err)
		}
	}
	receives("bob", 2)
	nodes.CLI("cluster", "upgrade")
	receives("carol", 0)
	if state, _, err := c.Checkpoint(ctx, c.Ref("accounts", "carol")); string(state) != `{"Cents":11,"Inbox":null}` {
		t.Errorf("after the upgrade, carol has saved %s: %v", state, err)
	}
}
