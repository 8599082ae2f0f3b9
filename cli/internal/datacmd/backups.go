package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/supervisor"
)

// backups returns the commands that manage backups with restic.
func (c *command) backups() *cobra.Command {
	var envFile string
	var takeOver bool
	setup := &cobra.Command{
		Use:   "setup REPOSITORY --env-file FILE",
		Short: "Back up every volume and the cluster's state to a restic repository", Args: session.Takes("REPOSITORY"),
		Long: "Check that the servers can open REPOSITORY with restic, and initialize it if it does not exist. From then\n" +
			"on, every volume and the cluster's state are saved daily. Requires the admin role.",
		Example: "  supnode backups setup s3:https://s3.example.com/shop --env-file backup.env",
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.setUpBackups(cmd.Context(), args[0], envFile, takeOver)
		},
	}
	setup.Flags().StringVar(&envFile, "env-file", "", "`file` with RESTIC_PASSWORD and the storage's keys (- for standard input)")
	setup.Flags().BoolVar(&takeOver, "take-over", false, "accept a repository with the backups of another cluster, which must be gone")
	list := &cobra.Command{
		Use: "list", Short: "Show the last backup of each volume and of the state", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.Display(cmd.Context(), c.Session, (*api.Client).Backups, session.Decoded(c.printBackupStatus))
		},
	}
	run := &cobra.Command{
		Use: "run [SUP/NAME | state | prune]", Short: "Make a backup now, and wait for it", Args: cobra.MaximumNArgs(1),
		Long: "Back up one volume or the cluster's state, or by default all of them. prune checks the repository\nand deletes the expired backups.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session,
				session.With((*api.Client).RunBackup, append(args, "")[0]), session.Decoded(c.printBackupStatus))
		},
	}
	history := &cobra.Command{
		Use: "history [SUP/NAME | state]", Short: "List the backups in the repository, newest first", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := session.DisplayList(cmd.Context(), c.Session,
				session.With((*api.Client).BackupHistory, append(args, "")[0]), "backups", c.printBackupHistory)
			if err == nil {
				status, _ := session.Fetch(cmd.Context(), c.Session, (*api.Client).Backups) // the list has been printed
				c.printBackupWarnings(status.Warning)
			}
			return err
		},
	}
	cancel := &cobra.Command{
		Use: "cancel [ID]", Short: "Cancel the backups and restores that are running or waiting", Args: cobra.MaximumNArgs(1),
		Long: "Cancel one of the backups and restores that supnode status lists, or by default all of them. A cancelled\n" +
			"restore replaces no volume, and starts the children that it has stopped.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.cancelBackups(cmd.Context(), append(args, "")[0])
		},
	}
	c.AddClientFlags(setup, list, run, history, cancel)
	return session.Group("backups", "Back up volumes and the cluster's state with restic", setup, list, run, history, cancel)
}

func (c *command) setUpBackups(ctx context.Context, repository, envFile string, takeOver bool) error {
	if envFile == "" {
		return session.Usagef("pass --env-file with a file that sets RESTIC_PASSWORD and the storage's keys")
	}
	env, err := c.readEnvFile(envFile, "", envfile.ParseUTF8)
	if errors.Is(err, envfile.ErrNotUTF8) {
		return fmt.Errorf("%s: %w. If supnode 0.12 or earlier created the repository with this file, also write the character "+
			"U+FFFD (\uFFFD) in place of each letter of the password that is not ASCII, as that release did", envFile, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", envFile, err)
	} else if env["RESTIC_REPOSITORY"] == repository { // the same file can serve restic itself
		delete(env, "RESTIC_REPOSITORY")
	}
	initialized, err := session.Fetch(ctx, c.Session, func(cl *api.Client, ctx context.Context) (bool, error) {
		return cl.SetUpBackups(ctx, repository, env, takeOver)
	})
	if err != nil {
		return err
	}
	c.warnOfUncheckedServers(ctx)
	if c.JSON() {
		return session.WriteJSON(c.Out, map[string]bool{"initialized": initialized})
	}
	if strings.HasPrefix(repository, "/") {
		fmt.Fprintln(c.Err, "warning: a directory survives the loss of a host only if it is mounted from another machine")
	}
	_, err = fmt.Fprintf(c.Out, "%s repository. The first backups begin now; see `supnode backups list`.\n"+
		"Keep RESTIC_PASSWORD, the storage's keys and the cluster's secrets key outside the cluster. A restore needs them once all hosts are lost.\n",
		cmp.Or(describe.When(initialized, "Initialized a new"), "Using the existing"))
	return err
}

func (c *command) warnOfUncheckedServers(ctx context.Context) {
	var list struct{ Servers []supervisor.ServerInfo }
	_ = c.Get(ctx, &list, nil, "v1", "servers") // the setup has succeeded
	for _, s := range list.Servers {
		if !s.Up {
			c.printBackupWarnings(fmt.Sprintf("server %s is down, so it was not checked; "+
				"when it is back or replaced, run this command again to check that it can open the repository", s.Name))
		}
	}
}

func (c *command) cancelBackups(ctx context.Context, id string) error {
	tasks, err := session.Fetch(ctx, c.Session, session.With((*api.Client).CancelBackups, id))
	if err != nil {
		return err
	}
	if len(tasks) == 0 && id != "" {
		return fmt.Errorf("no backup or restore with the ID %q is running or waiting; see `supnode status`", id)
	}
	var names []string
	for _, t := range tasks {
		names = append(names, describe.BackupTask(t))
	}
	result := map[string]any{"cancelled": append([]supervisor.BackupTask{}, tasks...)}
	if len(tasks) == 0 {
		return c.PrintResult(result, "no backup or restore is running or waiting")
	}
	return c.PrintResult(result, eventline.Printable("cancelled "+strings.Join(names, ", ")))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// formatBackupTime rounds up, so that --at with the result selects the backup.
func formatBackupTime(b supervisor.Backup) string { return formatTime(b.Time.Add(time.Second - 1)) }

// printBackupWarnings prints the warnings that are not empty.
func (c *command) printBackupWarnings(warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			fmt.Fprintln(c.Err, "warning:", eventline.Printable(warning))
		}
	}
}

func (c *command) printBackupStatus(status supervisor.BackupStatus) error {
	c.printBackupWarnings(status.Problem, status.Damage, status.Warning)
	rows := [][]string{{"NAME", "METHOD", "EVERY", "LAST SUCCESS", "SIZE", "DURATION", "LAST ERROR"}}
	for _, b := range status.Backups {
		row := []string{b.Name, cmp.Or(string(b.Method), "-"), "-", "-", "-", "-", ""}
		if b.Mismatch {
			c.printBackupWarnings("the last archive of " + b.Name +
				" does not match the volume's layout, so a restore starts no child on it; " +
				"unless it is an SQL dump, correct the path of its policy")
		}
		if b.Method != supervisor.BackupOff && !b.Final {
			row[2] = strings.Replace(strings.Replace(b.Every.String(), "m0s", "m", 1), "h0m", "h", 1)
		}
		if !b.Last.IsZero() {
			ended := formatBackupTime(supervisor.Backup{Time: b.Last.Add(b.Duration.Std())})
			row[3], row[5] = ended+describe.When(b.Overdue, " (overdue)")+describe.When(b.Final, " (final)"), b.Duration.String()
		}
		if b.Size > 0 {
			row[4] = describe.Size(b.Size)
		}
		if b.Failure != "" {
			row[6] = formatTime(b.FailedAt) + ": " + b.Failure + describe.When(b.Output != "", ": "+b.Output)
		}
		rows = append(rows, row)
	}
	return session.Table(c.Out, rows)
}

func (c *command) printBackupHistory(all []supervisor.Backup) error {
	rows := [][]string{{"NAME", "ID", "TIME", "SIZE", "COPY", "SNAPSHOT"}}
	for _, b := range all {
		snapshot := fmt.Sprintf("%.8s", b.Snapshot) + describe.When(b.Damaged, " (damaged)")
		rows = append(rows, []string{b.Name, b.ID, formatBackupTime(b), describe.Size(b.Size), fmt.Sprintf("%.12s", b.Copy), snapshot})
	}
	return session.Table(c.Out, rows)
}
