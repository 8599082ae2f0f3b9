//go:build integration

package upgrade

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// bankProgram runs the fixtures from format 7 on. It is supnode with an actor that sends durable messages.
const bankProgram = "examples/bank"

type payment struct {
	To    sup.ChildID
	Cents int
}

// The messages of bankProgram.
var (
	deposit = actor.DefineCall[int, int]("account.deposit")
	pay     = actor.DefineCall[payment, int]("account.pay")
	balance = actor.DefineCall[struct{}, int]("account.balance")
)

const accounts = `{name: accounts, strategy: simple_one_for_one, child_template: {behavior: account}}`

// branch has keys in a sub-supervisor, which outlive its stop from format 7 on.
const branch = `name: branch
children:
  - id: accounts
    supervisor: {strategy: simple_one_for_one, child_template: {behavior: account}}
`

func buildReleasedBank(t *testing.T) string {
	t.Helper()
	source := t.TempDir()
	expect.NoError(t, cluster.LastRelease.Extract(source))
	path := filepath.Join(source, "bank")
	build := machine.Build("./"+bankProgram, path, "-trimpath")
	build.Dir = source
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

func connectToBank(c *harness.Cluster) *client.Client {
	bank, err := client.New(client.Config{Addrs: []string{c.Node("n1").Admin}, Token: adminToken})
	c.Must(err)
	return bank
}

// writeActors leaves two durable messages for a stopped actor, and a key in a stopped sub-supervisor.
func writeActors(ctx context.Context, c *harness.Cluster, shell *harness.Shell) {
	shell.CLI("apply", "--watch", "0", c.Write("accounts.yaml", accounts))
	shell.CLI("apply", "--watch", "0", c.Write("branch.yaml", branch))
	bank := connectToBank(c)
	defer bank.Close()
	open := func(supervisor sup.Name, id sup.ChildID, cents int) {
		_, err := deposit.Call(ctx, bank.Ref(supervisor, id).OrStart(), cents)
		c.Must(err)
	}
	open("accounts", "alice", 100)
	open("accounts", "bob", 200)
	open("branch/accounts", "carol", 300)
	shell.CLI("children", "stop", "accounts/bob")
	shell.CLI("children", "stop", "branch/accounts")
	for _, cents := range []int{1, 10} {
		_, err := pay.Call(ctx, bank.Ref("accounts", "alice"), payment{"bob", cents})
		c.Must(err)
	}
}

func checkMessages(shell *harness.Shell) {
	shell.Helper()
	if list := shell.CLI("children", "alarms", "list", "accounts"); strings.Count(list, "account.credit") != 2 {
		shell.Errorf("want two waiting messages:\n%s", list)
	}
}

// resumeActors starts what writeActors has stopped. The messages must arrive once, and the key must return.
func resumeActors(ctx context.Context, c *harness.Cluster, shell *harness.Shell) {
	bank := connectToBank(c)
	defer bank.Close()
	shell.CLI("children", "restart", "accounts/bob")
	shell.CLI("children", "restart", "branch/accounts")
	await.True(c, "the messages are delivered", func() bool {
		waiting, err := bank.Alarms(ctx, sup.Key{Supervisor: "accounts"}, false)
		return err == nil && len(waiting) == 0
	})
	for key, want := range map[sup.Key]int{
		{Supervisor: "accounts", Child: "alice"}:        89,
		{Supervisor: "accounts", Child: "bob"}:          211,
		{Supervisor: "branch/accounts", Child: "carol"}: 300,
	} {
		if got, err := balance.Call(ctx, bank.Ref(key.Supervisor, key.Child), struct{}{}); err != nil || got != want {
			c.Errorf("%s has %d cents, want %d: %v", key, got, want, err)
		}
	}
}
