package childcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) checkpoints() *cobra.Command {
	refOf := func(args []string) supervisor.Ref { return actor.RefTo(args[0], args[1]) }
	store := func(args []string, state []byte) session.Operation[any] {
		return func(cl *api.Client, ctx context.Context) (any, error) {
			return nil, cl.PutCheckpoint(ctx, refOf(args), state)
		}
	}
	get := &cobra.Command{
		Use: "get SUP CHILD", Short: "Print a child's checkpoint", Args: session.Takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.Client()
			if err != nil {
				return err
			}
			state, found, err := cl.Checkpoint(cmd.Context(), refOf(args))
			switch {
			case err != nil:
				return err
			case !found:
				return fmt.Errorf("%s/%s has no checkpoint", args[0], args[1])
			case c.JSON() && json.Valid(state):
				return session.WriteIndented(c.Out, state)
			case c.JSON():
				return json.NewEncoder(c.Out).Encode(state) // bytes become base64
			}
			screen := eventline.ForLog(c.Out)
			_, err = screen.Write(state)
			return errors.Join(err, screen.Finish())
		},
	}
	put := &cobra.Command{
		Use: "put SUP CHILD FILE", Short: "Replace a child's checkpoint (- reads stdin)", Args: session.Takes("SUP", "CHILD", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			state, err := c.ReadFile(args[2], fsm.MaxCheckpoint)
			if err != nil {
				return session.Usagef("read checkpoint: %w", err)
			}
			return session.Display(cmd.Context(), c.Session, store(args, state),
				c.LinePrinter("%s/%s: checkpoint saved for the next start", args[0], args[1]))
		},
	}
	remove := &cobra.Command{
		Use: "rm SUP CHILD", Short: "Permanently delete a child's checkpoint", Args: session.Takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, store(args, nil), c.LinePrinter("%s/%s: checkpoint deleted", args[0], args[1]))
		},
	}
	session.AcceptChildPath(get, put, remove)
	acceptKey(get, put, remove)
	c.AddClientFlags(get, put, remove)
	return session.Group("checkpoint", "Manage the state that children save across restarts", get, put, remove)
}
