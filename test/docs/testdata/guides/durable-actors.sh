# Every fragment is compiled. Those for entities also run.
needs go
cat > main.go << END
package main

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

$(example 'entity.New')

type wallet struct{ Cents int }

type Order struct {
	To    string
	Cents int
}

var (
	Transfer = actor.DefineCall[Order, int]("transfer")
	Open     = actor.DefineCall[string, bool]("open")
	Credit   = actor.DefineCast[int]("credit")
	Close    = actor.DefineCast[string]("close")
)

func main() {
	$(example 'accounts.OnCall')
	$(example 'accounts.OnCast' | sed '$d')
	accounts.OnCall(Open, func(tx *entity.Tx[Account], id string) (bool, error) {
		$(example 'tx.SetAlarm' | sed s/time.Hour/time.Millisecond/)
		return true, nil
	})
	accounts.OnCast(Close, func(*entity.Tx[Account], string) error { return errors.New("cannot close") })
	payer := actor.Func("payer", func(ctx context.Context, _ struct{}) error { return transfer(actor.From(ctx), &wallet{}, 1) })
	supnode.Main(accounts, payer)
}

func use(...any) {}

$(example 'MigrateState')

func call(ctx context.Context, n *node.Node) {
	$(example 'accounts.Ensure')
	use(balance, err)
}

func send(ctx context.Context, n *node.Node) {
	$(example 'entity.Send' | sed -n '$p')
	use(err)
}

func transfer(c *actor.Context, a *wallet, amount int) error {
	$(example 'actor.Send')
	return err
}

func onDemand(ctx context.Context, c *actor.Context, n *node.Node, address string) {
	$(example 'PassivateAfter')
	use(pump, err)
}
END
go build -C "$ROOT" -o "$PWD/program" "$PWD/main.go"
SUPNODE=./program start_node 1
echo '{name: accounts, children: [{id: alice, behavior: accounts}]}' | supnode apply --watch 0 -
supnode children call accounts/alice open '"lot"'
example 'alarms list' > commands
await 'eval "$(sed -n 1p commands)" | has "cannot close"'
eval "$(sed -n 2p commands)"
test "$(supnode children alarms list accounts | grep -c alice)" = 0

# A purge reports the messages that wait for its name, and those that it deletes.
echo '{name: payroll, children: [{id: payer, behavior: payer, restart: transient}]}' | supnode apply --watch 0 -
await 'supnode children alarms list payroll | has accounts/bob'
supnode rm --force --yes accounts 2>&1 | has 'still wait for accounts: 1'
supnode rm --force --yes payroll 2>&1 | has 'undeliverable durable messages deleted: 1'

# A transfer between keys arrives, and a refused one changes nothing.
echo '{name: accounts, strategy: simple_one_for_one, child_template: {behavior: accounts}}' | supnode apply --watch 0 -
pay() { supnode children call accounts --key ann@example.com transfer '{"To": "bob & co", "Cents": '$1'}'; }
{ pay 501 2>&1 || true; } | has refused
test "$(pay 30)" = -30
await 'supnode children checkpoint get accounts --key "bob & co" | has 30'
