package node_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/machine"
)

// pauseLength exceeds the lease, and the default timeouts of an init and of a call.
const pauseLength = 6 * time.Second

// runIfPausable runs the program of startPausable. Its actor waits for a line of input in its init and in
// each of two calls.
func runIfPausable() {
	dir, addr, ctx := os.Getenv("PAUSABLE_DIR"), os.Getenv("PAUSABLE_ADDR"), context.Background()
	if dir == "" {
		return
	}
	check := func(err error) {
		if err != nil {
			log.Print(err)
			time.Sleep(await.Timeout) // a fence must end the process by itself
			os.Exit(1)
		}
	}
	breakpoint := func(name string) {
		fmt.Printf("<%s>\n", name)
		_, _ = fmt.Scanln()
		time.Sleep(100 * time.Millisecond) // lets any timeout fire first
	}
	step := actor.DefineCall[string, bool]("pausable.step")
	b := actor.New("pausable", func(*actor.Context, struct{}) (int, error) {
		breakpoint("init")
		return 0, nil
	})
	actor.OnCall(b, step, func(c *actor.Context, _ int, name string) (bool, error) {
		breakpoint(name)
		return true, c.Checkpoint(name)
	})
	var n *node.Node
	var err error
	if addr == "" {
		n, err = node.StartLocal(ctx, dir, b)
	} else {
		behaviors := actor.NewRegistry()
		behaviors.Register(b)
		n, err = node.Start(ctx, node.Config{
			Name: "n1", DataDir: dir, Servers: []node.Server{{Name: "n1", Addr: addr}}, RPC: node.RPCConfig{Listen: addr},
			Behaviors: behaviors, Slog: slog.Default(),
		})
	}
	check(err)
	check(n.WaitReady(ctx, 1))
	_, err = supervisor.Ensure(ctx, n, supervisor.Options{Name: "paused", Children: []supervisor.ChildSpec{
		{ID: "a", Behavior: "pausable", InitTimeout: new(supervisor.Of(5 * time.Second))},
	}})
	check(err)
	ref := n.Ref("paused", "a")
	_, err = step.Call(ctx, ref, "call")
	check(err)
	_, err = step.Call(node.WithIdempotencyKey(ctx, "once"), ref.OrStart(), "keyed call")
	check(err)
	check(n.Leave(ctx))
	os.Exit(0)
}

// pausable is a node in a process of its own.
type pausable struct {
	t             *testing.T
	cmd           *exec.Cmd
	input, output *os.File
}

// startPausable starts the node n1 at addr, or a local node if addr is empty.
func startPausable(t *testing.T, dir, addr string) pausable {
	self, err := os.Executable()
	expect.NoError(t, err)
	output, err := os.Create(t.TempDir() + "/output")
	expect.NoError(t, err)
	defer output.Close()
	stdin, input, err := os.Pipe()
	expect.NoError(t, err)
	defer stdin.Close()
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), "PAUSABLE_DIR="+dir, "PAUSABLE_ADDR="+addr)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, output, output
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it has exited or was killed
		input.Close()
	})
	return pausable{t, cmd, input, output}
}

func (p pausable) text() string {
	text, _ := os.ReadFile(p.output.Name())
	return string(text)
}

func (p pausable) pauseAt(breakpoint string) {
	awaitText(p.t, p.text, breakpoint)
	expect.NoError(p.t, p.cmd.Process.Signal(syscall.SIGSTOP))
	time.Sleep(pauseLength)
	expect.NoError(p.t, p.cmd.Process.Signal(syscall.SIGCONT))
}

func (p pausable) wantFencedAfterPause() {
	fmt.Fprintln(p.input)
	p.pauseAt("<call>")
	awaitText(p.t, p.text, "terminating the process")
	expect.Error(p.t, p.cmd.Wait(), "exit status 70")
}

func TestLocalNodeOutlastsPauses(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	p := startPausable(t, t.TempDir(), "")
	for _, breakpoint := range []string{"<init>", "<call>", "<keyed call>"} {
		p.pauseAt(breakpoint)
		fmt.Fprintln(p.input)
	}
	if err := p.cmd.Wait(); err != nil || strings.Count(p.text(), "<init>") != 1 {
		t.Errorf("the program ended with %v:\n%s", err, p.text())
	}
}

func TestSingleServerFencesAfterPause(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	startPausable(t, t.TempDir(), machine.Addrs(1)[0]).wantFencedAfterPause()
}
