# Every fragment is compiled. Those that build the pool also run.
needs go
cat > main.go << END
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

var (
	Process = actor.DefineCall[string, string]("process")
	Deposit = actor.DefineCall[int, int]("deposit")
	Add     = actor.DefineCall[int, int]("add")
	Tick    = actor.DefineCast[struct{}]("tick")

	worker = actor.New("worker", func(_ *actor.Context, queue string) (string, error) { return queue, nil })
)

func main() {
	actor.OnCall(worker, Process, func(_ *actor.Context, queue, task string) (string, error) { return queue + "/" + task, nil })
	$(example 'SetMailbox')
	behaviors := actor.NewRegistry()
	behaviors.Register(worker)
	supnode.MainWith(supnode.Program{Behaviors: behaviors, Beside: run})
}

func run(ctx context.Context, n *node.Node) error {
	$(example 'OnLifecycleEvent')
	$(example 'supervisor.OneForOne')
	$(example 'pool.Stats')
	$(example 'TerminateChild')
	err = errors.Join(err, add(ctx, pool, supervisor.ChildSpec{ID: "w1", Behavior: "worker"}))
	return os.WriteFile("$PWD/result", fmt.Appendln(nil, len(children), result, err), 0o600)
}

func add(ctx context.Context, pool *supervisor.Handle, spec supervisor.ChildSpec) error {
	$(example 'DuplicateChildError')
}

func use(...any) {}

func edit(ctx context.Context, n *node.Node, options supervisor.Options) {
	$(example 'pool.Apply')
	use(changes, err)
}

func exit(ctx context.Context, n *node.Node, app *supervisor.Handle) {
	$(example 'signal.NotifyContext')
}

func once(ctx context.Context, alice actor.Ref) {
	$(example 'WithIdempotencyKey')
	use(balance, err)
}

func watch(c *actor.Context, watcher *actor.Typed[*struct{}]) {
	$(example 'c.Every')
	$(example 'c.Watch')
	$(example 'actor.Down')
}

func dependencies() {
	$(example 'c.Cleanup')
	use(store)
}

func replyLater(fetcher *actor.Typed[*struct{}], Fetch actor.CallMessage[string, string], download func(context.Context, string) (string, error)) {
	$(example 'actor.Later')
}

func testOne(t *testing.T, counters actor.Behavior) {
	$(example 'actortest.Start')
}
END
go build -C "$ROOT" -o "$PWD/program" "$PWD/main.go"
SUPNODE=./program start_node 1
await 'has "2 audio/song.wav <nil>" < result'
supnode children call pool/w1 process '"cat.png"' | has images/cat.png

# The program in the root package's overview runs as it is written.
sed -n '/^\/\/.package main/,/^\/\/.}/s|^//||p' "$ROOT/doc.go" > overview.go
go build -C "$ROOT" -o "$PWD/overview" "$PWD/overview.go"
timeout 300 ./overview > overview.log 2>&1 &
overview=$!
await 'has working < overview.log'
kill $overview
