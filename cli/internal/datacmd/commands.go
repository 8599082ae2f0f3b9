// Package datacmd implements the commands that manage stored data: secrets, certificates, volumes, backups,
// bundles, images and snapshot.
package datacmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
)

type command struct{ *session.Session }

// Commands returns the top-level commands of this package.
func Commands(s *session.Session) []*cobra.Command {
	c := &command{s}
	return []*cobra.Command{c.secrets(), c.certificates(), c.volumes(), c.backups(), c.bundles(), c.images(), c.snapshot()}
}
