//go:build integration

package upgrade

import (
	"context"

	"github.com/supnode/supnode/test/harness"
)

// From format 8 on, the keys of a sub-supervisor outlive its removal from the manifest, and an exit
// records the child's longest run.
const (
	officeWithoutAccounts = `name: office
children:
  - {id: migrate, command: /bin/sleep, args: ["0.1"], restart: transient}
`
	officeWithAccounts = officeWithoutAccounts + `  - id: accounts
    supervisor: {strategy: simple_one_for_one, child_template: {behavior: account}}
`
)

const retainedCents = 400

// writeRetainedKey leaves a key whose supervisor an apply has removed.
func writeRetainedKey(ctx context.Context, c *harness.Cluster, shell *harness.Shell) {
	shell.CLI("apply", "--watch", "0", c.Write("office.yaml", officeWithAccounts))
	bank := connectToBank(c)
	defer bank.Close()
	_, err := deposit.Call(ctx, bank.Ref("office/accounts", "dave").OrStart(), retainedCents)
	c.Must(err)
	shell.CLI("apply", "--watch", "0", c.Write("office.yaml", officeWithoutAccounts))
	shell.Await("supnode children show office/migrate -o json", "longest_run")
}

func checkRetainedKey(shell *harness.Shell) {
	shell.Helper()
	shell.Run("supnode sup show office -o json", "retained_keys", "office/accounts")
	shell.Run("supnode children show office/migrate -o json", "longest_run")
}

// restoreRetainedKey declares the supervisor again. Its key must return with its state.
func restoreRetainedKey(ctx context.Context, c *harness.Cluster, shell *harness.Shell) {
	shell.CLI("apply", "--watch", "0", c.Write("office.yaml", officeWithAccounts))
	bank := connectToBank(c)
	defer bank.Close()
	if got, err := balance.Call(ctx, bank.Ref("office/accounts", "dave"), struct{}{}); err != nil || got != retainedCents {
		c.Errorf("the retained key has %d cents, want %d: %v", got, retainedCents, err)
	}
}
