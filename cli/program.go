package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/cli/dev"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// Program extends the supnode command with an application's code. The zero value is the standard
// command.
type Program struct {
	// Name is the program name shown in help. The default is "supnode".
	Name string
	// Behaviors are the actors that its nodes can run in addition to commands. It may be nil.
	Behaviors *actor.Registry
	// Selectors are custom placement selectors. It may be nil.
	Selectors *supervisor.Selectors
	// Beside, if set, runs in the background on every node that the program starts, for example to
	// start supervisors and send them work. ctx is canceled when the node begins to shut down; the
	// node leaves once Beside returns or the shutdown timeout expires. If Beside returns an error, the
	// node shuts down.
	Beside func(ctx context.Context, n *node.Node) error
}

// Run runs the command that args name and returns the process's exit status.
func (p Program) Run(ctx context.Context, args []string, std IO) int {
	c := &command{IO: std, program: p}
	root := c.root()
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if c.api != nil {
		c.api.Close()
	}
	if err != nil && wantsJSON(args) {
		printJSONError(std.Err, err)
	} else if err != nil {
		printError(std.Err, err)
		if needsUpgrade(err) {
			fmt.Fprintln(std.Err, upgradeHint)
		}
	}
	return exitStatus(err)
}

// Command returns the root command, for example to generate man pages.
func (p Program) Command(std IO) *cobra.Command { return (&command{IO: std, program: p}).root() }

// name returns the program name shown in help.
func (p Program) name() string {
	if p.Name == "" {
		return "supnode"
	}
	return filepath.Base(p.Name)
}

// backgroundTask is a running Program.Beside.
type backgroundTask struct {
	cancel context.CancelFunc
	failed chan error    // the error that it returned
	done   chan struct{} // closed when it has returned
}

// begin starts Program.Beside.
func (p Program) begin(ctx context.Context, n *node.Node) *backgroundTask {
	ctx, cancel := context.WithCancel(ctx)
	o := &backgroundTask{cancel: cancel, failed: make(chan error, 1), done: make(chan struct{})}
	if p.Beside == nil {
		close(o.done)
		return o
	}
	go func() {
		defer close(o.done)
		if err := p.Beside(ctx, n); err != nil && ctx.Err() == nil {
			o.failed <- fmt.Errorf("background task: %w", err)
		}
	}()
	return o
}

// end cancels the task and waits until it returns, timeout expires or now is closed.
func (o *backgroundTask) end(timeout time.Duration, now <-chan struct{}, log hclog.Logger) {
	o.cancel()
	late := time.NewTimer(timeout)
	defer late.Stop()
	select {
	case <-o.done:
	case <-now:
	case <-late.C:
		log.Warn("background task did not stop in time", "waited", timeout)
	}
}

// calledAs returns the shell command that runs this program.
func calledAs(executable, arg0 string) string {
	if !dev.UnderGoRun(executable) {
		return arg0
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "go run ."
	}
	return goRun(info.Path, info.Main.Path)
}

// goRun returns the command that runs a main package from its module root.
func goRun(pkg, module string) string {
	if below, ok := strings.CutPrefix(pkg, module+"/"); ok && module != "" {
		return "go run ./" + below
	}
	return "go run ."
}
