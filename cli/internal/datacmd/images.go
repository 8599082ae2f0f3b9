package datacmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) images() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List container images, their users and the nodes that have them", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.DisplayList(cmd.Context(), c.Session, (*api.Client).Images, "images", c.printImages)
		},
	}
	c.AddClientFlags(list)
	return session.Group("images", "List the images that containers run", list)
}

func (c *command) printImages(all []supervisor.ImageInfo) error {
	rows := [][]string{{"IMAGE", "NODES", "USED BY", "DETAIL"}}
	for _, i := range all {
		rows = append(rows, []string{i.Image.Short(), fmt.Sprint(len(i.Nodes)), strings.Join(i.Users, ", "), describe.PullStatus(i)})
	}
	return session.Table(c.Out, rows)
}
