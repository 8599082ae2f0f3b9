package hostcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// Program describes the binary whose nodes start and dev run. See cli.Program for the fields.
type Program struct {
	Name, Version string
	Behaviors     *actor.Registry
	Selectors     *supervisor.Selectors
	Beside        func(context.Context, *node.Node) error
}

type command struct {
	*session.Session
	program Program
}

// Commands returns the top-level commands of this package.
func Commands(s *session.Session, p Program) []*cobra.Command {
	c := &command{s, p}
	return []*cobra.Command{c.start(), c.dev(), c.sweep(), c.initCluster(), c.configGroup(), c.contexts(), c.tls(), c.tokens()}
}
