package deploycmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func addForceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "stop a replica even if no other replica of its set serves")
}

func (c *command) restartAll() *cobra.Command {
	var watch time.Duration
	var force bool
	cmd := &cobra.Command{
		Use: "restart SUP", Short: "Restart a supervisor's children, a few at a time", Args: session.Takes("SUP"),
		Long: "Restart children in start order, for example after their program or env_file changed. SUP may\n" +
			"also be a replica set, as SUP/ID. The pace is that of an apply. Each child must stay up for\n" +
			"--watch; otherwise the rest are not restarted. Interrupting the command cancels the restart.",
		RunE: func(cmd *cobra.Command, args []string) error {
			o := supervisor.RestartOptions{MinHealthyTime: supervisor.Of(max(watch, 0)), Force: force}
			err := rollout.Restart(cmd.Context(), c.Session, args[0], o)
			switch k, nested := supervisor.Name(args[0]).Parent(); {
			case !force && session.FailedWith(err, supervisor.CodeOlderNodes):
				return rollout.RestartFromClient(cmd.Context(), c.Session, args[0], watch)
			case nested && session.FailedWith(err, supervisor.CodeSupervisorNotFound):
				o.Set = k.Child
				return rollout.Restart(cmd.Context(), c.Session, string(k.Supervisor), o)
			}
			return err
		},
	}
	rollout.AddWatchFlag(cmd, &watch)
	addForceFlag(cmd, &force)
	return cmd
}

func (c *command) cancelRollout() *cobra.Command {
	var stopJobs bool
	cmd := &cobra.Command{
		Use: "cancel SUP", Short: "Cancel the running apply or restart", Args: session.Takes("SUP"),
		Long: "Stop a rollout. Children that are being replaced return to their previous spec, and running jobs\n" +
			"may finish. Children that were already replaced keep the new spec; to revert those too, use\n" +
			"rollback or apply the previous manifest. Queued applies of the same manifest are cancelled too.",
		RunE: func(cmd *cobra.Command, args []string) error {
			request := supRequest(http.MethodPost, args[0], "cancel")
			request.Query = switches(map[string]bool{"stop_jobs": stopJobs})
			if err := c.Show(cmd.Context(), request, c.LinePrinter("%s: rollout cancelled", args[0])); err != nil {
				return err
			}
			if !stopJobs {
				c.warnOfRemainingJob(cmd.Context(), args[0])
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&stopJobs, "stop-jobs", false, "also stop and revert the jobs that the rollout has started, such as a migration")
	return cmd
}

// warnOfRemainingJob names a job that a cancelled rollout lets finish. The cancellation has succeeded, so
// errors only omit the warning.
func (c *command) warnOfRemainingJob(ctx context.Context, sup string) {
	w, _ := rollout.ReadWait(ctx, c.Session, sup, "")
	s, _ := session.Fetch(ctx, c.Session, session.With((*api.Client).Supervisor, supervisor.Name(sup)))
	k, found := w.Child.Parent()
	if !found || !slices.Contains(s.Starting, w.Child) {
		return
	}
	ch, _ := session.Fetch(ctx, c.Session, session.With((*api.Client).Child, k))
	if spec := (supervisor.ChildSpec{Behavior: ch.Behavior, Args: ch.Args}); spec.IsJob() {
		c.Notef("warning: the job %s is still running, and later requests wait for it; to interrupt it, %s\n", k, w.Remedy)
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
				return session.Takes("SUP/SET", "COUNT")(cmd, args)
			}
			return session.Takes("SUP", "SET", "COUNT")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			last := args[len(args)-1]
			count, err := strconv.Atoi(last)
			if err != nil || count < 0 || count > supervisor.MaxCount {
				return session.Usagef("invalid count %q: expected a number from 0 to %d", last, supervisor.MaxCount)
			}
			if err := session.CheckPath(args[0]); err != nil {
				return err
			}
			sup, set := args[0], args[1]
			if k, ok := supervisor.Name(sup).Parent(); len(args) == 2 && ok {
				sup, set = string(k.Supervisor), string(k.Child)
			} else if len(args) == 2 {
				if set, err = lookup.OnlyChild(cmd.Context(), c.Session, sup, true); err != nil {
					return err
				}
			}
			r := httpclient.Request{
				Method: http.MethodPost, Path: []string{"v1", "supervisors", sup, "sets", set, "scale"},
				Body: fmt.Appendf(nil, `{"count":%d}`, count), Query: switches(map[string]bool{"force": force}),
			}
			top, _, _ := strings.Cut(sup, "/")
			deploy := &rollout.Deploy{Supervisor: supervisor.Name(top)}
			ans, err := deploy.Send(cmd.Context(), c.Session, r)
			var list struct{ Changes []supervisor.Change }
			if err == nil {
				err = cmp.Or(ans.Into(&list), c.PrintWarnings(ans),
					c.PrintAnswer(ans, c.LinePrinter("%s/%s: scaled to %d", sup, set, count)))
			}
			if err != nil {
				return err
			}
			deploy.Changes = list.Changes
			return rollout.Judge(cmd.Context(), c.Session, watch, deploy)
		},
	}
	rollout.AddWatchFlag(cmd, &watch)
	addForceFlag(cmd, &force)
	c.AddClientFlags(cmd)
	return cmd
}
