package cli

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/cli/internal/session"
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
	c := &command{&session.Session{IO: std}, p}
	root := c.root()
	avoidTemplates(root)
	root.SetArgs(args)
	defer c.Close()
	return c.Finish(root.ExecuteContext(ctx), args, p.name())
}

// Command returns the root command, for example to add commands and flags or to generate man pages.
// Calling it makes a program larger, because the linker must then keep all exported methods.
func (p Program) Command(std IO) *cobra.Command {
	root := (&command{&session.Session{IO: std}, p}).root()
	useTemplates(root)
	return root
}

// name returns the program name shown in help.
func (p Program) name() string {
	if p.Name == "" {
		return "supnode"
	}
	return filepath.Base(p.Name)
}
