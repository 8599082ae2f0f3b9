// Package datacmd implements the commands that manage stored data: secrets, certificates, volumes, backups,
// bundles, images and snapshot. It also has maintenance, which stores a notice for an app's routes.
package datacmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
)

type command struct{ *session.Session }

// Commands returns the top-level commands of this package.
func Commands(s *session.Session) []*cobra.Command {
	c := &command{s}
	return []*cobra.Command{c.secrets(), c.certificates(), c.maintenance(), c.volumes(), c.backups(), c.bundles(), c.images(), c.snapshot()}
}
