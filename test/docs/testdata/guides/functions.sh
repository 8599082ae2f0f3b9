# Every fragment that is not from examples/jobs is compiled, and the test of a lost node runs.
needs go
cat > guide_test.go << END
package guide

import (
	"context"
	"database/sql"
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

var (
	Process = actor.DefineCall[string, string]("process")
	Add     = actor.DefineCall[int, int]("add")

	worker  = actor.New("worker", func(_ *actor.Context, queue string) (string, error) { return queue, nil })
	counter = actor.New("counter", func(c *actor.Context, _ struct{}) (*int, error) {
		count := new(int)
		c.Restored(count)
		return count, nil
	})
)

func init() {
	actor.OnCall(counter, Add, func(c *actor.Context, count *int, by int) (int, error) {
		*count += by
		return *count, c.Checkpoint(count)
	})
}

func use(...any) {}

func ownMain(run func(context.Context, *node.Node) error) {
	$(example 'NewSelectors')
	$(example 'MainWith')
}

func standardMain(counter actor.Behavior) {
	$(example 'supnode.Main(counter)')
}

func singleton(ctx context.Context, behaviors *actor.Registry, config node.Config, syncForever func(context.Context) error) {
	$(example 'actor.Func')
	use(err)
}

func fence(ctx context.Context, tx *sql.Tx) error {
	$(example 'UPDATE jobs')
}

func embed(ctx context.Context, dir, addr string, servers []node.Server) {
	$(example 'node.Config{')
	$(example 'n.Upgrade')
	use(err)
}

func grow(ctx context.Context, behaviors *actor.Registry, name supervisor.NodeName, addr, cert, key string) {
	$(example 'Name: name, DataDir: "data"')
	$(example 'n.AddServer')
	use(err)
}

func connect(ctx context.Context, token, task string) {
	$(example 'client.New')
	use(pool, result, err)
}

$(example 'TestCounterSurvivesItsNode')
END
go test -C "$ROOT" -vet=off -v "$PWD/guide_test.go" | has 'PASS: TestCounterSurvivesItsNode'
