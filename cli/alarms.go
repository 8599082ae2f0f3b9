package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) alarms() *cobra.Command {
	failing := false
	list := &cobra.Command{
		Use: "list SUP [CHILD]", Short: "List alarms and undelivered durable messages, with their last errors",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return takes("SUP")(cmd, args)
			}
			return takes("SUP", "CHILD")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			k := childKey(args[0], append(args, "")[1])
			return displayList(cmd.Context(), c, func(cl *api.Client, ctx context.Context) ([]supervisor.AlarmInfo, error) {
				all, err := cl.Alarms(ctx, k, failing)
				if child, ok := k.Supervisor.Parent(); ok && k.Child == "" && problemCode(err) == supervisor.CodeSupervisorNotFound {
					return cl.Alarms(ctx, child, failing)
				}
				return all, err
			}, "alarms", c.printAlarms)
		},
	}
	list.Flags().BoolVar(&failing, "failing", false, "list only those with a failed attempt")
	cancel := &cobra.Command{
		Use: "cancel SUP CHILD NAME", Short: "Permanently remove an alarm or an undelivered durable message", Args: takes("SUP", "CHILD", "NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return display(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (any, error) {
				return nil, cl.CancelAlarm(ctx, childKey(args[0], args[1]), args[2])
			}, c.printsLine("%s/%s: canceled %q", args[0], args[1], args[2]))
		},
	}
	acceptChildPath(cancel)
	c.addClientFlags(list, cancel)
	return group("alarms", "Manage the alarms and durable messages of actors", list, cancel)
}

func (c *command) printAlarms(all []supervisor.AlarmInfo) error {
	rows := [][]string{{"CHILD", "NAME", "TYPE", "TO", "NEXT ATTEMPT", "ATTEMPTS", "LAST ERROR"}}
	for _, a := range all {
		next := "queued"
		if !a.NextAttempt.IsZero() {
			next = wholeSeconds(&a.NextAttempt)
		}
		rows = append(rows, []string{fmt.Sprintf("%s/%s", a.Supervisor, a.Child), a.Name, a.Type, a.To, next, fmt.Sprint(a.Attempts), a.LastError})
	}
	return table(c.Out, rows)
}
