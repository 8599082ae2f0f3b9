package datacmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// progressInterval is the time between the lines that show the progress of a restore.
const progressInterval = 3 * time.Second

// restore returns the command volumes restore.
func (c *command) restore() *cobra.Command {
	var q supervisor.RestoreRequest
	var yes bool
	cmd := &cobra.Command{
		Use: "restore (SUP/NAME | --all)", Short: "Replace a volume with its backup", Args: cobra.MaximumNArgs(1),
		Long: "Show the backup and ask for confirmation. Then download it as a new copy, and restart the children that\n" +
			"have the volume on that copy. The former copy stays on its disk. Ctrl-C cancels the restore until it\n" +
			"replaces the volume. With --from, the backup is that of another volume, and the children stay stopped.\n" +
			"Requires the admin role, or a token that may replace the data of the app.",
		Example: "  supnode volumes restore shop/pgdata --node n2\n  supnode volumes restore shop/pgdata --at 2026-01-31T12:00:00Z\n" +
			"  supnode volumes restore staging/pgdata --from shop/pgdata",
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Volume = append(args, "")[0]; q.All == (q.Volume != "") {
				return session.Usagef("name one volume as SUP/NAME, or pass --all")
			}
			if at, err := session.ParseSince(q.At, time.Now()); err == nil { // otherwise it is an ID
				q.At = at.UTC().Format(time.RFC3339Nano)
			}
			return c.restoreVolumes(cmd.Context(), q, yes)
		},
	}
	cmd.Flags().BoolVar(&q.All, "all", false, "restore every volume in the repository that has no usable copy")
	cmd.Flags().StringVar(&q.From, "from", "", "fill or create the volume from the backup of this `SUP/NAME`, which does not change")
	cmd.MarkFlagsMutuallyExclusive("all", "from")
	cmd.Flags().StringVar(&q.At, "at", "",
		"the ID of a backup, or the newest one up to this `time`, such as 2026-01-31T12:00:00Z or 2h (ago)")
	cmd.Flags().StringVar((*string)(&q.Node), "node", "", "the `node` that gets the new copy, if not the volume's own")
	cmd.Flags().BoolVar(&yes, "yes", false, "skip the confirmation")
	return cmd
}

func (c *command) restoreVolumes(ctx context.Context, q supervisor.RestoreRequest, yes bool) error {
	q.DryRun = true
	plan, err := session.Fetch(ctx, c.Session, session.With((*api.Client).RestoreVolumes, q))
	if err != nil {
		return err
	}
	say := func(format string, args ...any) {
		fmt.Fprintln(c.Err, eventline.Printable(fmt.Sprintf(format, args...)))
	}
	var names []string
	for _, v := range plan.Volumes {
		b := v.Backup
		names = append(names, v.Name())
		say("%s: backup %s of %s (%s ago, %s) will be restored%s on %s.", b.Name, b.ID, formatBackupTime(b),
			time.Since(b.Time).Round(time.Second), describe.Size(b.Size), describe.When(v.To != "", " as "+v.To), v.Node)
	}
	if len(plan.Children) > 0 && q.From == "" {
		say("%s will be stopped and started again.", strings.Join(plan.Children, ", "))
	} else if len(plan.Children) > 0 {
		say("%s will be stopped, and will not be started again.", strings.Join(plan.Children, ", "))
	}
	for _, warning := range plan.Warnings {
		say("warning: %s", warning)
	}
	if len(plan.Volumes) == 0 {
		return errors.Join(c.PrintResult(plan, "nothing to restore: no volume in the repository lacks a usable copy"), notRestored(plan))
	}
	if !yes {
		fmt.Fprint(c.Err, "The restored data lacks all later writes. Type yes to continue: ")
		if line, _ := bufio.NewReader(c.In).ReadString('\n'); strings.TrimSpace(line) != "yes" {
			return errors.New("nothing was changed")
		}
	}
	q.DryRun, q.Plan = false, plan.ID
	done, err := c.runRestore(ctx, q)
	if err != nil {
		return err
	}
	for _, warning := range done.Warnings {
		if !slices.Contains(plan.Warnings, warning) {
			say("warning: %s", warning)
		}
	}
	for _, child := range done.Children {
		if q.From != "" {
			say("%s is stopped; start it with `supnode restart %[1]s`.", child)
		}
	}
	return errors.Join(c.PrintResult(done, "restored "+strings.Join(names, ", ")), notRestored(plan))
}

// notRestored returns an error if a restore of all volumes leaves out any that should have a backup.
func notRestored(plan supervisor.RestorePlan) error {
	if len(plan.Missing) == 0 {
		return nil
	}
	return fmt.Errorf("not restored: %s; the warnings above say what to do", eventline.Printable(strings.Join(plan.Missing, ", ")))
}

// runRestore carries out a plan, and cancels it after an interrupt. The request stays open meanwhile, because only
// its answer tells what became of the volumes and the children.
func (c *command) runRestore(ctx context.Context, q supervisor.RestoreRequest) (supervisor.RestorePlan, error) {
	uninterrupted, stopSignals := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	request, endRequest := context.WithCancel(context.WithoutCancel(ctx))
	var notCancelled error
	var watcher sync.WaitGroup
	watcher.Go(func() {
		c.showRestoreProgress(uninterrupted)
		stopSignals() // a second signal ends the command
		notCancelled = c.cancelRestore(request, q.Plan)
		if notCancelled != nil {
			endRequest()
		}
	})
	done, err := session.Fetch(request, c.Session, session.With((*api.Client).RestoreVolumes, q))
	endRequest()
	stopSignals()
	watcher.Wait()
	const remedy = "see `supnode status`, and end it with `supnode backups cancel`"
	switch {
	case err == nil:
	case notCancelled != nil:
		err = fmt.Errorf("interrupted, but the restore was not cancelled: %w; %s", notCancelled, remedy)
	case httpclient.MayCommit(err):
		err = fmt.Errorf("%w; the restore may still be running: %s", err, remedy)
	case session.FailedWith(err, supervisor.CodeConflict):
		problem, _ := errors.AsType[*httpclient.Problem](err)
		err = restoreError{problem}
	}
	return done, err
}

// restoreError omits the title of a conflict, which would suggest that a successful cancellation has failed.
type restoreError struct{ problem *httpclient.Problem }

func (e restoreError) Error() string { return e.problem.Detail }

func (e restoreError) Unwrap() error { return e.problem }

// cancelRestore cancels the restore of a plan, unless ctx ends first. The interrupt may overtake the request, so it
// repeats its call until the leader knows the restore.
func (c *command) cancelRestore(ctx context.Context, plan string) error {
	for ; ctx.Err() == nil; poll.Sleep(ctx, session.PollInterval) {
		tasks, err := session.Fetch(ctx, c.Session, session.With((*api.Client).CancelBackups, plan))
		switch {
		case ctx.Err() != nil:
		case session.FailedWith(err, supervisor.CodeConflict):
			fmt.Fprintln(c.Err,
				"It is too late to cancel the restore, because it is replacing the volumes. Waiting for the children to start.")
			return nil
		case err != nil:
			return err
		case len(tasks) > 0:
			fmt.Fprintln(c.Err, "Cancelling the restore. It replaces no volume, and starts the children that it has stopped.")
			return nil
		}
	}
	return nil
}

// showRestoreProgress prints each change of the running restore until ctx is done.
func (c *command) showRestoreProgress(ctx context.Context) {
	var last supervisor.RestoreProgress
	for poll.Sleep(ctx, progressInterval) {
		status, _ := session.Fetch(ctx, c.Session, (*api.Client).Backups) // the restore reports a lost connection
		if !c.JSON() && status.Restore != nil && *status.Restore != last {
			last = *status.Restore
			fmt.Fprintln(c.Err, eventline.Printable(describe.RestoreProgress(last)))
		}
	}
}

// checkNotReplaced fails if a restore has retired a copy, which may then hold the only record of later writes.
func (c *command) checkNotReplaced(ctx context.Context, k supervisor.Key, id string) error {
	status, err := session.Fetch(ctx, c.Session, (*api.Client).Backups)
	for _, b := range status.Backups {
		if b.Name == k.String() && slices.Contains(b.Replaced, id) {
			return session.Usagef("a restore has replaced copy %s, so it may hold writes that no backup has; add --yes to delete it", id)
		}
	}
	return err
}
