package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func addForceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "stop a replica even if no other replica of its set serves")
}

func (c *command) restartAll() *cobra.Command {
	var watch time.Duration
	var force bool
	cmd := &cobra.Command{
		Use: "restart SUP", Short: "Restart a supervisor's children, a few at a time", Args: takes("SUP"),
		Long: "Restart children in start order, for example after their program or env_file changed. SUP may\n" +
			"also be a replica set, as SUP/ID. The pace is that of an apply. Each child must stay up for\n" +
			"--watch; otherwise the rest are not restarted. Interrupting the command cancels the restart.",
		RunE: func(cmd *cobra.Command, args []string) error {
			o := supervisor.RestartOptions{MinHealthyTime: supervisor.Of(max(watch, 0)), Force: force}
			err := c.rollingRestart(cmd.Context(), args[0], o)
			switch k, nested := supervisor.Name(args[0]).Parent(); {
			case !force && failedWith(err, supervisor.CodeOlderNodes, "not_found"):
				return c.restartFromClient(cmd.Context(), args[0], watch)
			case nested && failedWith(err, supervisor.CodeSupervisorNotFound):
				o.Set = k.Child
				return c.rollingRestart(cmd.Context(), string(k.Supervisor), o)
			}
			return err
		},
	}
	addWatchFlag(cmd, &watch)
	addForceFlag(cmd, &force)
	return cmd
}

// rollingRestart runs a server-side restart and cancels it if the command is interrupted.
func (c *command) rollingRestart(ctx context.Context, sup string, o supervisor.RestartOptions) error {
	cl, err := c.cluster()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	key := rand.Text()
	stopProgress := c.showProgress(ctx, sup)
	r, err := send(ctx, c, func(cl *api.Client, ctx context.Context) (supervisor.RolloutInfo, error) {
		return cl.RollingRestart(api.WithIdempotencyKey(ctx, key), supervisor.Name(sup), o)
	})
	stopProgress()
	if err != nil && ctx.Err() != nil {
		stop() // a second signal ends the command
		cancel := httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors", sup, "cancel"}, Query: url.Values{"request": {key}}}
		if _, err := cl.Do(context.WithoutCancel(ctx), cancel); err != nil {
			return fmt.Errorf("interrupted, but the restart was not cancelled: %w", err)
		}
		return fmt.Errorf("interrupted; the restart of %s was cancelled", sup)
	}
	info := r.value
	switch err := cmp.Or(err, r.decodeErr); {
	case err != nil:
		return err
	case o.Secret != "" && (info.Total == 0 || c.isJSON()): // its users may be scheduled or stopped
		return nil
	case info.Total == 0:
		return fmt.Errorf("%s has no running children", sup)
	case info.Done == 0:
		return fmt.Errorf("no child of %s was restarted: no node is eligible to run them again", sup)
	}
	skipped := when(info.Skipped > 0, fmt.Sprintf(", %d skipped (stopped, or no eligible node)", info.Skipped))
	return c.printAnswer(r.pages[0], c.printsLine("%s%s: %d restarted%s", sup, when(o.Set != "", "/"+string(o.Set)), info.Done, skipped))
}

func (c *command) cancelRollout() *cobra.Command {
	return &cobra.Command{
		Use: "cancel SUP", Short: "Cancel the running apply or restart", Args: takes("SUP"),
		Long: "Stop a rollout. Children that are being replaced return to their previous spec, and running jobs\n" +
			"may finish. Children that were already replaced keep the new spec; to revert those too, use\n" +
			"sup rollback or apply the previous manifest.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return display(cmd.Context(), c, action((*api.Client).CancelRollout, supervisor.Name(args[0])),
				c.printsLine("%s: rollout cancelled", args[0]))
		},
	}
}

func (c *command) scale() *cobra.Command {
	var watch time.Duration
	var force bool
	cmd := &cobra.Command{
		Use: "scale SUP SET COUNT", Short: "Change the number of replicas",
		Long: "Add or remove the highest-numbered replicas of a set, written as SUP SET or SUP/SET. SUP alone\n" +
			"means its only set. The next apply or rollback sets the count from its manifest again.\n" +
			"Scaling down is refused if the remaining replicas are failing while a removed one serves.",
		Example: "  supnode scale shop/web 6",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				return takes("SUP/SET", "COUNT")(cmd, args)
			}
			return takes("SUP", "SET", "COUNT")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			last := args[len(args)-1]
			count, err := strconv.Atoi(last)
			if err != nil || count < 0 || count > supervisor.MaxCount {
				return usagef("invalid count %q: expected a number from 0 to %d", last, supervisor.MaxCount)
			}
			if err := checkPath(args[0]); err != nil {
				return err
			}
			sup, set := args[0], args[1]
			if k, ok := supervisor.Name(sup).Parent(); len(args) == 2 && ok {
				sup, set = string(k.Supervisor), string(k.Child)
			} else if len(args) == 2 {
				if set, err = c.onlyChild(cmd.Context(), sup, true); err != nil {
					return err
				}
			}
			r := httpclient.Request{
				Method: http.MethodPost, Path: []string{"v1", "supervisors", sup, "sets", set, "scale"},
				Body: fmt.Appendf(nil, `{"count":%d}`, count),
			}
			if force {
				r.Query = url.Values{"force": {"true"}}
			}
			cl, err := c.cluster()
			if err != nil {
				return err
			}
			top, _, _ := strings.Cut(sup, "/")
			stopProgress := c.showProgress(cmd.Context(), top)
			ans, err := cl.Do(cmd.Context(), r)
			stopProgress()
			var list struct{ Changes []supervisor.Change }
			if err == nil {
				err = cmp.Or(ans.Into(&list), c.printAnswer(ans, c.printsLine("%s/%s: scaled to %d", sup, set, count)))
			}
			if err != nil {
				return markPending(top, err)
			}
			return c.watchStarted(cmd.Context(), top, list.Changes, watch)
		},
	}
	addWatchFlag(cmd, &watch)
	addForceFlag(cmd, &force)
	c.addClientFlags(cmd)
	return cmd
}
