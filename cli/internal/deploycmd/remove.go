package deploycmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// Remove returns the form of rm that deletes a supervisor.
func Remove(s *session.Session) *cobra.Command {
	var force, yes bool
	cmd := &cobra.Command{
		Use: "rm SUP", Args: session.Takes("SUP"),
		Long: "Delete a stopped supervisor with its checkpoints and history. Its volumes and the secrets that\nyou stored are kept.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, name := cmd.Context(), supervisor.Name(args[0])
			info, err := session.Fetch(ctx, s, session.With((*api.Client).Supervisor, name))
			runs := err == nil && info.Status != supervisor.StatusStopped
			switch {
			case runs && !force:
				return fmt.Errorf("cannot remove %s: it is %s; run supnode stop %[1]s first, or pass --force", name, info.Status)
			case info.HasState && !yes:
				return session.UnconfirmedDeletion(name)
			case runs:
				_, err = session.Fetch(ctx, s, stopSupervisor(s, args[0], ""))
			}
			if err == nil || session.FailedWith(err, supervisor.CodeSupervisorNotFound) { // a failed first apply leaves records
				err = purgeSupervisor(ctx, s, name, "removed")
			}
			if err != nil {
				return err
			}
			volumes, _ := session.Fetch(ctx, s, (*api.Client).Volumes) // only for the hint
			for _, v := range volumes {
				if v.Supervisor == name {
					fmt.Fprintf(s.Err, "volume %s/%s is kept; to delete its data: supnode volumes rm %[1]s/%[2]s --yes\n", name, v.Name)
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "stop the supervisor first if it is running")
	session.AddYesFlag(cmd, &yes)
	s.AddClientFlags(cmd)
	return cmd
}

// purgeSupervisor deletes a stopped supervisor, and reports what became of its durable messages.
func purgeSupervisor(ctx context.Context, s *session.Session, name supervisor.Name, verb string) error {
	r, err := session.Send(ctx, s, session.Action((*api.Client).PurgeSupervisor, name))
	if err != nil {
		return err
	}
	answer := r.Pages[0]
	if n, _ := strconv.Atoi(answer.Header.Get("Supnode-Messages-Deleted")); n > 0 {
		fmt.Fprintf(s.Err, "undeliverable durable messages deleted: %d\n", n)
	}
	if n, _ := strconv.Atoi(answer.Header.Get("Supnode-Messages-Waiting")); n > 0 {
		fmt.Fprintf(s.Err, "durable messages that still wait for %s: %d; a new supervisor of that name will receive them\n", name, n)
	}
	return s.PrintAnswer(answer, s.LinePrinter("%s %s", verb, name))
}
