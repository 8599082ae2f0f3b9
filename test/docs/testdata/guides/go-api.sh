# Every fragment is compiled. The one for alarms also runs, to give the commands an alarm that fails.
needs go
cat > main.go << END
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

type wallet struct {
	Cents int
	Ends  time.Time
}

var (
	Process = actor.DefineCall[string, string]("process")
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
	supnode.Main(worker)
}

func use(...any) {}

func singleton(ctx context.Context, behaviors *actor.Registry, config node.Config, syncForever func(context.Context) error) {
	$(example 'actor.Func')
	use(err)
}

func fence(ctx context.Context, tx *sql.Tx) error {
	$(example 'UPDATE jobs')
}

func embed(ctx context.Context, dir, addr string, servers []node.Server) {
	$(example 'actor.NewRegistry')
	use(err)
}

func connect(ctx context.Context, token, task string) {
	$(example 'client.New')
	use(pool, result, err)
}

func once(ctx context.Context, alice actor.Ref) {
	$(example 'WithIdempotencyKey')
	use(balance, err)
}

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

func test(t *testing.T, workers []supervisor.ChildSpec) {
	$(example 'supnodetest.Start' | sed 's/…/return true/')
	use(pool, err)
}
END
go build -C "$ROOT" -o "$PWD/program" "$PWD/main.go"
SUPNODE=./program start_node 1
echo '{name: accounts, children: [{id: alice, behavior: account}]}' | supnode apply --watch 0 -
example 'alarms list' > commands
await 'eval "$(sed -n 1p commands)" | has "cannot close"'
eval "$(sed -n 2p commands)"
test "$(supnode children alarms list accounts | grep -c alice)" = 0
