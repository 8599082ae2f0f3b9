# Every fragment is compiled. The one for alarms also runs, to give the commands an alarm that fails.
needs go
cat > main.go << END
package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

type wallet struct {
	Cents int
	Ends  time.Time
}

var (
	Deposit = actor.DefineCall[int, int]("deposit")
	Credit  = actor.DefineCast[int]("credit")
	Close   = actor.DefineCast[string]("close")

	worker = actor.New("account", func(c *actor.Context, _ struct{}) (*wallet, error) {
		lot := &wallet{Ends: c.Now()}
		return lot, alarms(c, lot, "lot")
	})
)

func main() {
	actor.OnCast(worker, Close, func(*actor.Context, *wallet, string) error { return errors.New("cannot close") })
	payer := actor.Func("payer", func(ctx context.Context, _ struct{}) error { return transfer(actor.From(ctx), &wallet{}, 1) })
	supnode.Main(worker, payer)
}

func use(...any) {}

$(example 'MigrateState')

func alarms(c *actor.Context, lot *wallet, id string) error {
	$(example 'c.SetAlarm')
	return err
}

func transfer(c *actor.Context, a *wallet, amount int) error {
	$(example 'actor.Send')
}

func onDemand(ctx context.Context, c *actor.Context, n *node.Node, state *wallet) {
	$(example 'PassivateAfter')
	use(balance, err)
}

func byAddress(ctx context.Context, accounts *supervisor.Handle, email string) {
	$(example 'sha256.Sum256')
	use(account, err)
}
END
go build -C "$ROOT" -o "$PWD/program" "$PWD/main.go"
SUPNODE=./program start_node 1
echo '{name: accounts, children: [{id: alice, behavior: account}]}' | supnode apply --watch 0 -
example 'alarms list' > commands
await 'eval "$(sed -n 1p commands)" | has "cannot close"'
eval "$(sed -n 2p commands)"
test "$(supnode children alarms list accounts | grep -c alice)" = 0

# A purge reports the messages that wait for its name, and those that it deletes.
echo '{name: payroll, children: [{id: payer, behavior: payer, restart: transient}]}' | supnode apply --watch 0 -
await 'supnode children alarms list payroll | has accounts/bob'
supnode rm --force --yes accounts 2>&1 | has 'still wait for accounts: 1'
supnode rm --force --yes payroll 2>&1 | has 'undeliverable durable messages deleted: 1'
