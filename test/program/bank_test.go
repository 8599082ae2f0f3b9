//go:build integration

package program

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

type payment struct {
	To    sup.ChildID
	Cents int
}

// The messages of examples/bank.
var (
	deposit = actor.DefineCall[int, int]("account.deposit")
	pay     = actor.DefineCall[payment, int]("account.pay")
	balance = actor.DefineCall[struct{}, int]("account.balance")
)

// The bank of the last release without message queues is built with its own library and with this one.
func TestMessagesOfReleasedProgramArrive(t *testing.T) {
	machine.SkipUnlessRelease(t) // it compiles an earlier release
	t.Parallel()
	must := func(result any, err error) {
		t.Helper()
		if errors.Is(err, cluster.ErrNoHistory) {
			t.Skip(err)
		} else if err != nil {
			t.Fatalf("%v: %s", err, result)
		}
	}
	dir, source := t.TempDir(), t.TempDir()
	must(nil, cluster.Release{Commit: "8828d402"}.Extract(source))
	released := machine.Build("./examples/bank", filepath.Join(dir, "released"), "-trimpath")
	released.Dir = source
	must(released.CombinedOutput())
	bank := filepath.Join(source, "examples/bank")
	must(machine.Build(filepath.Join(bank, "main.go"), filepath.Join(dir, "rebuilt"), filepath.Join(bank, "account.go")).CombinedOutput())

	nodes := harness.Start(t, harness.Config{Binary: filepath.Join(dir, "released"), Nodes: 1,
		Timing: harness.Lease(500*time.Millisecond, 10*time.Second), Settings: "exec: null"})
	c, err := client.New(client.Config{Addrs: []string{nodes.Node("n1").Admin}})
	must(nil, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	h, err := sup.Ensure(ctx, c, sup.Options{Name: "accounts", Strategy: sup.SimpleOneForOne, ChildTemplate: &sup.ChildSpec{Behavior: "account"}})
	must(nil, err)
	alice := c.Ref("accounts", "alice").OrStart()
	must(deposit.Call(ctx, alice, 100))
	for _, id := range []sup.ChildID{"bob", "carol"} {
		must(h.GetOrStart(ctx, id))
		must(nil, h.StopChild(ctx, id))
		must(pay.Call(ctx, alice, payment{id, 1}))
		must(pay.Call(ctx, alice, payment{id, 10}))
	}
	nodes.Kill("n1")

	receives := func(id sup.ChildID, left int) {
		t.Helper()
		must(h.RestartChild(ctx, id))
		await.True(t, "the messages are delivered", func() bool {
			list, err := c.Alarms(ctx, sup.Key{Supervisor: "accounts"}, false)
			return err == nil && len(list) == left
		})
		if got, err := balance.Call(ctx, c.Ref("accounts", id), struct{}{}); got != 11 {
			t.Fatalf("%s has %d cents: %v", id, got, err)
		}
	}
	nodes.Binary = filepath.Join(dir, "rebuilt")
	nodes.StartNodes("n1")
	receives("bob", 2)
	nodes.CLI("cluster", "upgrade")
	receives("carol", 0)
	if state, _, err := c.Checkpoint(ctx, c.Ref("accounts", "carol")); string(state) != `{"Cents":11,"Inbox":null}` {
		t.Errorf("after the upgrade, carol has saved %s: %v", state, err)
	}
}
