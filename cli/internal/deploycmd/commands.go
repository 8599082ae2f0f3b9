// Package deploycmd implements the commands that change whole supervisors: apply, validate, convert,
// schema, sup and scale.
package deploycmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/compose/grouping"
	"github.com/supnode/supnode/cli/internal/origin"
	"github.com/supnode/supnode/cli/internal/session"
)

type command struct {
	*session.Session
	compose  compose.Options // from the flags
	origin   origin.Options
	deployed grouping.Deployed // nil unless the command uses a cluster
}

// Commands returns the top-level commands of this package.
func Commands(s *session.Session) []*cobra.Command {
	c := &command{Session: s}
	return []*cobra.Command{c.apply(), c.validate(), c.convert(), c.schema(), c.sup(), c.scale()}
}

// Sup returns another instance of the sup group, from which to build shortcuts.
func Sup(s *session.Session) *cobra.Command { return (&command{Session: s}).sup() }
