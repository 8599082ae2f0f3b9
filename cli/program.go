package cli

import (
	"context"
	"path/filepath"
	"runtime/debug"
	"strings"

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
	c.closeClient()
	c.reportError(err, args, p.name())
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
