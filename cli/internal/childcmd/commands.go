// Package childcmd implements the commands that inspect, control and reach existing children:
// children, names, ps, top, events, forward and wait.
package childcmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
)

type command struct{ *session.Session }

// Commands returns the top-level commands of this package.
func Commands(s *session.Session) []*cobra.Command {
	c := &command{s}
	return []*cobra.Command{c.children(), c.names(), c.ps(), c.top(), c.events(), c.forward(), c.waitReady()}
}

// Children returns another instance of the children group, from which to build shortcuts.
func Children(s *session.Session) *cobra.Command { return (&command{s}).children() }
