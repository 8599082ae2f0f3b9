package datacmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
)

// certificates returns the commands that manage the certificates of routes.
func (c *command) certificates() *cobra.Command {
	renew := &cobra.Command{
		Use: "renew HOST", Short: "Order a new certificate for a host now", Args: session.Takes("HOST"),
		Long: "Order a certificate for a host whose route uses ACME, without waiting for its renewal or for the pause\n" +
			"after a failure. The current certificate is served until the new one exists. Authorities limit how\n" +
			"often they issue the same name.",
		Example: "  supnode certificates renew shop.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			expires, err := session.Fetch(cmd.Context(), c.Session, session.With((*api.Client).RenewCertificate, args[0]))
			if err != nil {
				return err
			}
			return c.PrintResult(map[string]time.Time{"expires": expires}, args[0]+": renewed, valid until "+expires.Format(time.DateOnly))
		},
	}
	c.AddClientFlags(renew)
	return session.Group("certificates", "Manage the certificates of routes", renew)
}
