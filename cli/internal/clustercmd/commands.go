// Package clustercmd implements the commands that inspect and operate the cluster itself: status,
// cluster, nodes, servers, raft and notify.
package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

type command struct {
	*session.Session
	app supervisor.Name // the argument of status, if any
}

// Commands returns the top-level commands of this package.
func Commands(s *session.Session) []*cobra.Command {
	c := &command{Session: s}
	return []*cobra.Command{c.status(), c.clusterGroup(), c.nodes(), c.servers(), c.raft(), c.notify()}
}

// Nodes returns another instance of the nodes group, from which to build shortcuts.
func Nodes(s *session.Session) *cobra.Command { return (&command{Session: s}).nodes() }
