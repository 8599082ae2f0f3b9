package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/cli/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) checkpoints() *cobra.Command {
	refOf := func(args []string) supervisor.Ref { return actor.RefTo(args[0], args[1]) }
	store := func(args []string, state []byte) operation[any] {
		return func(cl *api.Client, ctx context.Context) (any, error) {
			return nil, cl.PutCheckpoint(ctx, refOf(args), state)
		}
	}
	get := &cobra.Command{
		Use: "get SUP CHILD", Short: "Print a child's checkpoint", Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.connect()
			if err != nil {
				return err
			}
			state, found, err := cl.Checkpoint(cmd.Context(), refOf(args))
			switch {
			case err != nil:
				return err
			case !found:
				return fmt.Errorf("%s/%s has no checkpoint", args[0], args[1])
			case c.isJSON() && json.Valid(state):
				return writeIndented(c.Out, state)
			case c.isJSON():
				return json.NewEncoder(c.Out).Encode(state) // bytes become base64
			}
			screen := eventline.ForLog(c.Out)
			_, err = screen.Write(state)
			return errors.Join(err, screen.Finish())
		},
	}
	put := &cobra.Command{
		Use: "put SUP CHILD FILE", Short: "Replace a child's checkpoint (- reads stdin)", Args: takes("SUP", "CHILD", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			from := c.In
			if args[2] != "-" {
				f, err := os.Open(args[2])
				if err != nil {
					return usagef("%w", err)
				}
				defer f.Close()
				from = f
			}
			state, err := io.ReadAll(io.LimitReader(from, fsm.MaxCheckpoint+1))
			if err != nil {
				return usagef("read checkpoint: %w", err)
			}
			return display(cmd.Context(), c, store(args, state), c.printsLine("%s/%s: checkpoint saved for the next start", args[0], args[1]))
		},
	}
	remove := &cobra.Command{
		Use: "delete SUP CHILD", Short: "Permanently delete a child's checkpoint", Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return display(cmd.Context(), c, store(args, nil), c.printsLine("%s/%s: checkpoint deleted", args[0], args[1]))
		},
	}
	acceptChildPath(get, put, remove)
	c.addClientFlags(get, put, remove)
	return group("checkpoint", "Manage the state that children save across restarts", get, put, remove)
}

// printsLine returns a printer that writes one line in table mode and nothing under -o json.
func (c *command) printsLine(format string, args ...any) func(httpclient.Answer) error {
	return func(httpclient.Answer) error {
		if !c.isJSON() {
			fmt.Fprintf(c.Out, format+"\n", args...)
		}
		return nil
	}
}
