package childcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) alarms() *cobra.Command {
	failing := false
	list := &cobra.Command{
		Use: "list SUP [CHILD]", Short: "List alarms and undelivered durable messages, with their last errors",
		Args: session.TakesOptional("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			k := session.ChildKey(args[0], append(args, "")[1])
			return session.DisplayList(cmd.Context(), c.Session, func(cl *api.Client, ctx context.Context) ([]supervisor.AlarmInfo, error) {
				all, err := cl.Alarms(ctx, k, failing)
				if child, ok := k.Supervisor.Parent(); ok && k.Child == "" &&
					session.ProblemCode(err) == supervisor.CodeSupervisorNotFound {
					return cl.Alarms(ctx, child, failing)
				}
				return all, err
			}, "alarms", c.printAlarms)
		},
	}
	list.Flags().BoolVar(&failing, "failing", false, "list only those with a failed attempt")
	cancel := &cobra.Command{
		Use: "rm SUP CHILD NAME", Short: "Permanently remove an alarm or an undelivered durable message",
		Args: session.Takes("SUP", "CHILD", "NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, func(cl *api.Client, ctx context.Context) (any, error) {
				return nil, cl.CancelAlarm(ctx, session.ChildKey(args[0], args[1]), args[2])
			}, c.LinePrinter("%s/%s: canceled %q", args[0], args[1], args[2]))
		},
	}
	session.AcceptChildPath(cancel)
	acceptKey(cancel)
	c.AddClientFlags(list, cancel)
	return session.Group("alarms", "Manage the alarms and durable messages of actors", list, cancel)
}

func (c *command) printAlarms(all []supervisor.AlarmInfo) error {
	rows := [][]string{{"CHILD", "NAME", "TYPE", "TO", "NEXT ATTEMPT", "ATTEMPTS", "LAST ERROR"}}
	for _, a := range all {
		next := "queued"
		if !a.NextAttempt.IsZero() {
			next = describe.WholeSeconds(&a.NextAttempt)
		}
		rows = append(rows, []string{
			fmt.Sprintf("%s/%s", a.Supervisor, describe.ChildName(a.Child)), a.Name, a.Type,
			a.To, next, fmt.Sprint(a.Attempts), a.LastError,
		})
	}
	return session.Table(c.Out, rows)
}
