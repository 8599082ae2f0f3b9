package runcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
)

type command struct {
	*session.Session
	logsSince time.Time // logs --since; zero if not given
}

// Commands returns the top-level commands of this package.
func Commands(s *session.Session) []*cobra.Command {
	c := &command{Session: s}
	return []*cobra.Command{c.run(), c.exec(), c.logs(), c.schedules()}
}

// ChildCommands returns the commands that this package adds to the children group.
func ChildCommands(s *session.Session) []*cobra.Command {
	c := &command{Session: s}
	return []*cobra.Command{c.startChild(), c.logs()}
}
