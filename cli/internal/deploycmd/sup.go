package deploycmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/upload"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) sup() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List supervisors", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.DisplayList(cmd.Context(), c.Session, (*api.Client).Supervisors, "supervisors", c.printSupervisors)
		},
	}
	show := &cobra.Command{
		Use: "show SUP", Short: "Show a supervisor's status and settings", Args: session.Takes("SUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session,
				session.With((*api.Client).Supervisor, supervisor.Name(args[0])), func(ans httpclient.Answer) error {
					return c.describeSupervisor(ans, c.whyStopped(cmd.Context(), ans))
				})
		},
	}
	var watch time.Duration
	start := &cobra.Command{
		Use: "start FILE", Short: "Start a supervisor from a manifest (YAML or JSON, - for stdin)", Args: session.Takes("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := c.readManifest(args[0])
			var name string
			if err == nil {
				name, err = m.name(args[0])
			}
			if err == nil {
				m.part, err = upload.Spec(cmd.Context(), c.Session, m.body(), m.dir, m.self...)
			}
			if err != nil {
				return err
			}
			request := httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors"}, Body: m.body()}
			ans, err := rollout.Send(cmd.Context(), c.Session, name, request)
			if err == nil {
				err = c.PrintAnswer(ans, c.printStarted)
			}
			if err != nil {
				return session.LocateErrors(err, m.locate)
			}
			return rollout.Watch(cmd.Context(), c.Session, name, nil, watch)
		},
	}
	rollout.AddWatchFlag(start, &watch)
	reason, now := "", false
	stop := &cobra.Command{
		Use: "stop SUP", Short: "Stop a supervisor and its children, in reverse start order", Args: session.Takes("SUP"),
		Long: "Stop a supervisor and all its children, and release their names. Temporary children are deleted.\n" +
			"The other specs and their checkpoints are retained for \"restart\" until you run \"rm\".\n" +
			"Only a supervisor without saved state can be replaced by a new one, or evicted.\n\n" +
			"\"stop PARENT/CHILD\" keeps a nested supervisor; \"sup stop\" removes it, and retains its state.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(session.AtOnce(cmd.Context(), now), c.Session,
				stopSupervisor(c.Session, args[0], reason), c.printSupervisor)
		},
	}
	session.AddNowFlag(stop, &now)
	stop.Flags().StringVar(&reason, "reason", "", "reason to record in the event and the supervisor's status (default shutdown)")
	restart, cancel := c.restartAll(), c.cancelRollout()
	c.AddClientFlags(list, show, start, restart, cancel, stop)
	g := session.Group("sup", "Manage supervisors", list, show, start, restart, cancel, stop)
	g.AddCommand(c.historyCommands()...)
	return g
}

func stopSupervisor(s *session.Session, name, reason string) session.Operation[any] {
	return rollout.Explained(s, name, func(cl *api.Client, ctx context.Context) (any, error) {
		return nil, cl.StopSupervisor(ctx, supervisor.Name(name), reason)
	})
}

func (c *command) printSupervisors(all []supervisor.Info) error {
	rows := [][]string{{"NAME", "STATUS", "STRATEGY", "CHILDREN", "RESTARTS", "UPTIME", "READY", "HEALTH"}}
	for _, s := range all {
		rows = append(rows, []string{string(s.Name), describe.Status(s), string(s.Strategy), fmt.Sprint(s.ChildCount),
			fmt.Sprint(s.TotalRestarts), uptime(s), describe.ReadyCount(s.Health), describeCondition(s)})
	}
	return session.Table(c.Out, rows)
}

// printStarted prints a new supervisor, with manifest warnings on stderr.
func (c *command) printStarted(ans httpclient.Answer) error {
	if err := c.PrintWarnings(ans); err != nil {
		return err
	}
	return c.printSupervisor(ans)
}

func (c *command) printSupervisor(ans httpclient.Answer) error { return c.describeSupervisor(ans, "") }

// maxFailed bounds the failures that whyStopped lists.
const maxFailed = 5

// whyStopped lists the failures, newest first, that exceeded a supervisor's restart intensity.
func (c *command) whyStopped(ctx context.Context, ans httpclient.Answer) string {
	var s supervisor.Info
	if ans.Into(&s) != nil || s.Status != supervisor.StatusStopped || s.Reason != supervisor.ReasonMaxRestartsExceeded {
		return ""
	}
	var failed []string
	for _, ch := range lookup.EndedChildren(ctx, c.Session, string(s.Name)) {
		if ch.LastExit != nil && ch.LastExit.Reason == supervisor.ExitError && len(failed) < maxFailed {
			failed = append(failed, strings.TrimSpace(fmt.Sprintf("%s on %s: %s\n%s",
				ch.ID, ch.Node, ch.LastExit.Detail, ch.LastExit.Output)))
		}
	}
	return strings.Join(failed, "\n")
}

func (c *command) describeSupervisor(ans httpclient.Answer, failed string) error {
	var s supervisor.Info
	if err := ans.Into(&s); err != nil {
		return err
	}
	var nodes []string
	for _, n := range slices.Sorted(maps.Keys(s.ChildrenByNode)) {
		nodes = append(nodes, fmt.Sprintf("%d on %s", s.ChildrenByNode[n], n))
	}
	children := fmt.Sprint(s.ChildCount)
	if len(nodes) > 0 {
		children += " (" + strings.Join(nodes, ", ") + ")"
	}
	template := ""
	if s.ChildTemplate != nil {
		template = strings.TrimSpace(s.ChildTemplate.Behavior + " " + describe.Args(s.ChildTemplate.Args))
	}
	return session.Pairs(c.Out, [][2]string{
		{"name", string(s.Name)},
		{"status", describe.Status(s)},
		{"health", describe.Health(s.Health)},
		{"ready", describe.ReadyCount(s.Health)},
		{"rollout", describe.Rollout(s.Rollout)},
		{"mixed versions", describe.When(s.MixedVersions, describe.MixedRemedy)},
		{"strategy", string(s.Strategy)},
		{"selector", describe.Selector(s.Selector)},
		{"spread over", s.Spread},
		{"children", children},
		{"max children", describe.When(s.MaxChildren > 0, fmt.Sprint(s.MaxChildren))},
		{"template", template},
		{"restarts", fmt.Sprintf("%d (%d after node loss); %d in the current window (limit %d in %s%s)",
			s.TotalRestarts, s.NodeFailureRestarts,
			s.RestartsInWindow, s.Intensity.MaxRestarts, s.Intensity.Within,
			describe.When(s.Intensity.Exceeded == supervisor.ExceededWait, ", then restarts are delayed"))},
		{"stop order", string(s.StopOrder)},
		{"rules", describe.When(s.Compose, "Compose project")},
		{"origin", cmp.Or(s.Origin, new(supervisor.Origin)).String()},
		{"image overrides", describe.ImageOverrides(s.ImageOverrides)},
		{"backups", backupPolicies(s.Backups)},
		{"retained keys", describe.RetainedKeys(s.RetainedKeys)},
		{"retained state", describe.RetainedCheckpoints(s.RetainedCheckpoints)},
		{"auto shutdown", string(s.AutoShutdown)},
		{"started", describe.Time(s.StartedAt)},
		{"uptime", uptime(s)},
		{"failures", failed},
	})
}

// backupPolicies returns a line for each volume whose backups the manifest changes.
func backupPolicies(policies map[supervisor.ChildID]supervisor.BackupPolicy) string {
	var lines []string
	for _, volume := range slices.Sorted(maps.Keys(policies)) {
		p := policies[volume]
		if len(p.Command) > 0 {
			p.Method = cmp.Or(p.Method, supervisor.BackupCommand)
		}
		lines = append(lines, fmt.Sprintf("%s: %s", volume, cmp.Or(p.Method, supervisor.BackupPause))+
			describe.When(p.Every != 0, ", every "+p.Every.String())+
			describe.When(p.Keep != 0, ", keep "+p.Keep.String()))
	}
	return strings.Join(lines, "\n")
}

func uptime(s supervisor.Info) string {
	if s.Status == supervisor.StatusStopped {
		return ""
	}
	return (time.Duration(s.UptimeMS) * time.Millisecond).Round(time.Second).String()
}

// describeCondition formats the health of a supervisor and any trouble with its rollout.
func describeCondition(s supervisor.Info) string {
	trouble := describe.RolloutTrouble(s)
	return describe.Health(s.Health) + describe.When(trouble != "", "; "+trouble)
}
