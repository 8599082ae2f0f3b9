package node_test

import (
	"context"
	"log"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

var countUp = actor.DefineCall[int, int]("local.add") // panics for 0

func localCounter() actor.Behavior {
	b := actor.New("counter", func(c *actor.Context, _ struct{}) (*int, error) {
		count := new(int)
		c.Restored(count)
		return count, nil
	})
	actor.OnCall(b, countUp, func(c *actor.Context, count *int, by int) (int, error) {
		if by == 0 {
			panic("the parser has a bug")
		}
		*count += by
		return *count, c.Checkpoint(count)
	})
	return b
}

// wantCount counts once on n.
func wantCount(t *testing.T, n *node.Node, want int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := supervisor.Ensure(ctx, n, supervisor.Options{
		Name: "app", Intensity: &supervisor.Intensity{}, Children: []supervisor.ChildSpec{{ID: "runs", Behavior: "counter"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := countUp.Call(ctx, n.Ref("app", "runs"), 1); got != want {
		t.Fatalf("the count is %d, want %d: %v", got, want, err)
	}
}

func startLocal(t *testing.T, dir string) *node.Node {
	t.Helper()
	n, err := node.StartLocal(t.Context(), dir, localCounter())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// Two nodes would conflict if they bound the address that they report.
func TestLocalNodesKeepStateAndBindNoPort(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, other := startLocal(t, dir), startLocal(t, t.TempDir())
	wantCount(t, first, 1)
	wantCount(t, other, 1)
	first.Close()
	wantCount(t, startLocal(t, dir), 2)
}

// It replaces the default logger, so it is not parallel.
func TestNodeWithoutLoggerReportsGivingUp(t *testing.T) {
	out, err := os.Create(t.TempDir() + "/log")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	defer log.SetOutput(log.Writer()) // SetDefault redirects it
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(out, nil)))

	n := startLocal(t, t.TempDir())
	wantCount(t, n, 1)
	_, _ = countUp.Call(t.Context(), n.Ref("app", "runs"), 0)
	await.True(t, "the report has the panic", func() bool {
		text, _ := os.ReadFile(out.Name())
		return strings.Contains(string(text), `msg="supervisor gave up"`) && strings.Contains(string(text), "the parser has a bug")
	})
}
