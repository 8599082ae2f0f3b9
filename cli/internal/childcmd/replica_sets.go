package childcmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// acceptsSet makes "children stop" or "children restart" act on a replica set if no child has
// the given ID.
func (c *command) acceptsSet(cmd *cobra.Command, now *bool) {
	run, verb := cmd.RunE, cmd.Name()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if !session.IsChildNotFound(err) {
			return err
		}
		ctx, sup, set := cmd.Context(), args[0], args[1]
		replicas, _ := lookup.Replicas(ctx, c.Session, sup, set)
		switch {
		case len(replicas) > 0:
		case !lookup.IsEmptySet(ctx, c.Session, session.ChildKey(sup, set)):
			return err
		case verb == "restart":
			return fmt.Errorf("cannot restart %s/%s: it is scaled to 0; see supnode scale --help", sup, set)
		}
		active := slices.ContainsFunc(replicas, func(ch supervisor.ChildInfo) bool { return !rollout.IsDown(ch) })
		if verb == "restart" && active && !*now {
			return rollout.Restart(ctx, c.Session, sup, supervisor.RestartOptions{
				Set: replicas[0].ReplicaOf, MinHealthyTime: supervisor.Of(rollout.DefaultWatch),
			})
		}
		method, done := (*api.Client).StopChild, "stopped"
		if verb == "restart" {
			method, done = (*api.Client).RestartChild, "restarted"
		}
		ans, err := rollout.ForEachChild(session.AtOnce(ctx, *now), c.Session, replicas, method)
		if err != nil {
			return err
		}
		return c.PrintAnswer(ans, c.LinePrinter("%s/%s: %d %s", sup, set, len(replicas), done))
	}
}
