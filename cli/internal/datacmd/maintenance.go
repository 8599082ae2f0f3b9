package datacmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/supervisor"
)

// maintenance returns the commands that show and remove an app's maintenance notice.
func (c *command) maintenance() *cobra.Command {
	var notice supervisor.Maintenance
	on := &cobra.Command{
		Use: "on SUP", Short: "Answer an app's visitors with a notice and status 503", Args: session.Takes("SUP"),
		Long: "Answer the requests for all routes of an app with a notice and status 503, and end their event streams and\n" +
			"WebSockets. The children keep running, and published ports stay open. The notice outlasts deploys. To change\n" +
			"it, repeat the command with all its flags.",
		Example: "  supnode maintenance on shop\n  supnode maintenance on shop --message 'Back at 14:00 UTC' --allow 192.0.2.0/24",
		RunE: func(cmd *cobra.Command, args []string) error {
			if errs := notice.Validate(); len(errs) > 0 {
				flag, _, _ := strings.Cut(errs[0].Location, "[")
				return session.Usagef("--%s: %s", flag, errs[0].Message)
			}
			line := args[0] + ": maintenance is on" + describe.When(len(notice.Allow) > 0, ", except for "+strings.Join(notice.Allow, ", "))
			return c.setMaintenance(cmd.Context(), args[0], &notice, line)
		},
	}
	on.Flags().StringVar(&notice.Message, "message", "", "`text` that visitors see")
	on.Flags().StringSliceVar((*[]string)(&notice.Allow), "allow", nil, "address or `CIDR` range that still reaches the app; repeatable")
	off := &cobra.Command{
		Use: "off SUP", Short: "Let visitors reach an app again", Args: session.Takes("SUP"),
		Example: "  supnode maintenance off shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.setMaintenance(cmd.Context(), args[0], nil, args[0]+": maintenance is off")
		},
	}
	c.AddClientFlags(on)
	c.AddClientFlags(off)
	return session.Group("maintenance", "Show a maintenance notice in place of an app", on, off)
}

func (c *command) setMaintenance(ctx context.Context, app string, notice *supervisor.Maintenance, line string) error {
	r, err := session.Send(ctx, c.Session, func(cl *api.Client, ctx context.Context) ([]supervisor.NodeName, error) {
		return cl.SetMaintenance(ctx, supervisor.Name(app), notice)
	})
	if err != nil {
		return err
	}
	c.warnOfUnconfirmed(r.Value)
	return c.PrintAnswer(r.Pages[0], c.LinePrinter("%s", line))
}

func (c *command) warnOfUnconfirmed(nodes []supervisor.NodeName) {
	for _, w := range warning.Unconfirmed(nodes) {
		fmt.Fprintln(c.Err, "warning:", w)
	}
}
