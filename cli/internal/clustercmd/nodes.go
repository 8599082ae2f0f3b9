package clustercmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/datadir/identity"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) nodes() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List nodes", Args: session.Takes(),
		Long: "List nodes. CPU, MEMORY and DISK show the share in use and the total, for the whole host. DISK is\n" +
			"the file system of data_dir. For these figures in JSON, use supnode top -o json.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.Display(cmd.Context(), c.Session, (*api.Client).Nodes,
				session.Decoded(func(l struct{ Nodes []supervisor.NodeInfo }) error {
					rows := [][]string{{"NAME", "STATUS", "ROLE", "CHILDREN", "LEASE", "ADDR", "CPU", "MEMORY", "DISK", "TAGS"}}
					hosts := c.hostUsage(cmd.Context())
					for _, n := range l.Nodes {
						row := []string{string(n.Name), nodeStatus(n), n.Role, fmt.Sprint(n.ChildCount), lease(n), n.Addr}
						rows = append(rows, slices.Concat(row, hostColumns(hosts[n.Name]), []string{describe.Tags(n.Tags)}))
					}
					if slices.ContainsFunc(l.Nodes, reservesMemory) {
						rows[0] = append(rows[0], "RESERVED", "FREE")
						for i, n := range l.Nodes {
							rows[i+1] = append(rows[i+1], memoryColumns(n)...)
						}
					}
					return session.Table(c.Out, rows)
				}))
		},
	}
	show := &cobra.Command{
		Use: "show NODE", Short: "Show a node's status", Args: session.Takes("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, session.With((*api.Client).Node,
				supervisor.NodeName(args[0])), session.Decoded(func(n supervisor.NodeInfo) error {
				return session.Pairs(c.Out, append([][2]string{
					{"name", string(n.Name)},
					{"status", nodeStatus(n)},
					{"restart", describeRestart(n)},
					{"guardian", describeGuardian(n)},
					{"drained", describe.When(n.Drained, "yes (accepts no children until undrained)")},
					{"role", n.Role},
					{"addr", n.Addr},
					{"children", fmt.Sprint(n.ChildCount)},
					{"volumes", strings.Join(n.Volumes, ", ")},
					{"memory", describeMemory(n)},
					{"lease", lease(n)},
					{"incarnation", fmt.Sprint(n.Incarnation)},
					{"tags", describe.Tags(n.Tags)},
					{"behaviors", strings.Join(n.Behaviors, ", ")},
				}, append(staying(n), orphans(n)...)...))
			}))
		},
	}
	drain := c.changeNode((*api.Client).StartDrain, "drain",
		"Move children off a node and stop placing new ones on it", session.Decoded(func(n supervisor.NodeInfo) error {
			fmt.Fprintf(c.Out, "%s is draining; to see progress: supnode nodes show %s\n", n.Name, n.Name)
			c.warnOfVolumes(n)
			return nil
		}))
	c.waitsForDrain(drain)
	undrain := c.changeNode((*api.Client).Undrain, "undrain", "Allow children on a drained node again",
		session.Decoded(func(n supervisor.NodeInfo) error {
			if n.Status != "up" {
				fmt.Fprintf(c.Out, "%s is not drained, but its status is %s; it accepts children once it rejoins\n", n.Name, n.Status)
				return nil
			}
			fmt.Fprintf(c.Out, "%s is %s and accepts children again; to move children back: supnode nodes rebalance\n", n.Name, n.Status)
			return nil
		}))
	var revoke, yes bool
	remove := &cobra.Command{
		Use: "rm NODE", Short: "Delete the record of an agent that is down or has left", Args: session.Takes("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{}
			if revoke {
				query.Set("revoke", "true")
			}
			if yes {
				query.Set("with_volumes", "true")
			}
			return c.Show(cmd.Context(), httpclient.Request{
				Method: http.MethodDelete, Path: []string{"v1", "nodes", args[0]}, Query: query,
			},
				c.LinePrinter("%s removed%s", args[0], describe.When(revoke, " and its certificate revoked")))
		},
	}
	remove.Flags().BoolVar(&revoke, "revoke", false, "revoke the node's certificate, even if the node is already removed")
	remove.Flags().BoolVar(&yes, "yes", false, "confirm the removal of a node that has the only current copy of a volume")
	rebalance, release, restart := c.rebalance(), c.releaseNode(), c.restartNodes()
	c.AddClientFlags(list, show, restart, drain, undrain, release, remove, rebalance)
	return session.Group("nodes", "Manage nodes", c.adopt(), c.upgradeNodes(),
		list, show, restart, drain, undrain, release, remove, rebalance)
}

// changeNode returns a command that calls method for one node.
func (c *command) changeNode(
	method func(*api.Client, context.Context, supervisor.NodeName) error, verb, short string, print func(httpclient.Answer) error,
) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NODE", Short: short, Args: session.Takes("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, session.Action(method, supervisor.NodeName(args[0])), print)
		},
	}
}

func (c *command) rebalance() *cobra.Command {
	var dry bool
	var limit int
	cmd := &cobra.Command{
		Use: "rebalance", Short: "Distribute children evenly across nodes", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			query := url.Values{}
			if dry {
				query.Set("dry_run", "true")
			}
			if err := session.CheckRange("max", limit, 1, fsm.MaxMoves); err != nil {
				return err
			}
			if cmd.Flags().Changed("max") {
				query.Set("max", fmt.Sprint(limit))
			}
			return c.Show(cmd.Context(), httpclient.Request{
				Method: http.MethodPost, Path: []string{"v1", "rebalance"}, Query: query,
			}, session.Decoded(func(l struct{ Moves []supervisor.Move }) error {
				if len(l.Moves) == 0 {
					fmt.Fprintln(c.Out, "already balanced; nothing to move")
					return nil
				}
				rows := [][]string{{"CHILD", "FROM", "TO"}}
				for _, m := range l.Moves {
					rows = append(rows, []string{string(m.Supervisor) + "/" + string(m.Child), string(m.From), string(m.To)})
				}
				return session.Table(c.Out, rows)
			}))
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show the moves without making them")
	cmd.Flags().IntVar(&limit, "max", fsm.MaxMoves, "maximum number of children to move")
	return cmd
}

func staying(n supervisor.NodeInfo) (lines [][2]string) {
	for _, s := range n.Staying {
		lines = append(lines, [2]string{"staying", fmt.Sprintf("%s/%s: %s", s.Supervisor, s.Child, s.Reason)})
	}
	return lines
}

func lease(n supervisor.NodeInfo) string {
	if n.LeaseExpiresIn == nil {
		return ""
	}
	return n.LeaseExpiresIn.Std().Round(10 * time.Millisecond).String()
}

func (c *command) adopt() *cobra.Command {
	return &cobra.Command{
		Use: "adopt DATA_DIR", Short: "Adopt a moved or copied data_dir; the original must never be started again",
		Args: session.Takes("DATA_DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			a, err := identity.Adopt(args[0])
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.Out, "%s adopted as node %s; never start a node from the original directory again\n", args[0], a.Name)
			return err
		},
	}
}
