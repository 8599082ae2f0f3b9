package runcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// exitTimedOut is the status of a run that exceeded its timeout, as with timeout(1).
const exitTimedOut = 124

// waitsForRun adds --wait to schedules run.
func (c *command) waitsForRun(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	waits := cmd.Flags().Bool("wait", false, "print the run's output and exit with its status")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*waits {
			return run(cmd, args)
		}
		return c.runAndWait(cmd.Context(), session.ChildKey(args[0], args[1]))
	}
	return cmd
}

func (c *command) runAndWait(ctx context.Context, k supervisor.Key) error {
	id, err := session.Fetch(ctx, c.Session, func(cl *api.Client, ctx context.Context) (uint64, error) {
		return cl.ControlSchedule(ctx, k, supervisor.ScheduleRun)
	})
	if err != nil {
		return err
	}
	var run supervisor.Run
	await := func(done func() bool) error {
		_, err := session.PollUntil(ctx, c.Session, 0, session.With((*api.Client).Schedule, k),
			func(s supervisor.ScheduleInfo) (waiting string, err error) {
				run, err = findRun(s, id)
				return describe.When(!done(), fmt.Sprintf("waiting for run %d of %s",
					id, k)+describe.When(s.Waiting != "", ": "+s.Waiting)), err
			})
		return err
	}
	if err := await(func() bool { return run.Attempts > 0 || run.Status != supervisor.RunActive }); err != nil {
		return err
	}
	if len(run.LoggedAttempts()) > 0 {
		_, err = c.printOutput(ctx, httpclient.LogQuery{Supervisor: string(k.Supervisor), Child: string(k.Child), Run: id}, byteCounts{})
	} else if run.Attempts > 0 {
		err = errNoAttemptLog
	}
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(c.Err, "warning: cannot read the output: %s\n", eventline.Printable(err.Error()))
	}
	if err := await(func() bool { return run.Status != supervisor.RunActive }); err != nil {
		return err
	}
	body, err := json.Marshal(run)
	if err != nil {
		return err
	}
	result, status := describeRun(k, run), session.ExitRefused
	switch run.Status {
	case supervisor.RunSucceeded:
		return c.PrintAnswer(httpclient.Answer{Body: body}, c.reportsLine(result))
	case supervisor.RunTimedOut:
		status = exitTimedOut
	case supervisor.RunFailed:
		exit := &supervisor.Exit{Detail: run.Exit, ExitStatus: run.ExitStatus}
		if n := len(run.LoggedAttempts()); n > 0 {
			exit.Detail = cmp.Or(exit.Detail, run.LoggedAttempts()[n-1].Detail)
		}
		status = session.JobStatus(exit)
	}
	if c.JSON() {
		err = session.WriteIndented(c.Out, body)
	}
	return errors.Join(session.WithStatus(errors.New(result), status), err)
}

var errNoAttemptLog = errors.New("the output of a run can be selected only if it began after supnode cluster upgrade")

func findRun(s supervisor.ScheduleInfo, id uint64) (supervisor.Run, error) {
	i := slices.IndexFunc(s.Runs, func(r supervisor.Run) bool { return r.ID == id })
	if i < 0 {
		return supervisor.Run{}, fmt.Errorf("run %d is not in the history; see supnode schedules history %s/%s", id, s.Supervisor, s.Child)
	}
	return s.Runs[i], nil
}

func describeRun(k supervisor.Key, r supervisor.Run) string {
	cause := cmp.Or(describeCause(r), r.Exit)
	return eventline.Printable(fmt.Sprintf("run %d of %s: %s",
		r.ID, k, r.Status) + describe.When(cause != "" && r.Status != supervisor.RunSucceeded, " ("+cause+")"))
}

// explainRun precedes logs --run. It says why a run has no attempts.
func (c *command) explainRun(ctx context.Context, k supervisor.Key, id uint64) error {
	s, err := session.Fetch(ctx, c.Session, session.With((*api.Client).Schedule, k))
	if err != nil {
		return err
	}
	run, err := findRun(s, id)
	switch {
	case err != nil || len(run.LoggedAttempts()) > 0:
		return err
	case run.Attempts > 0:
		return errNoAttemptLog
	}
	_, err = fmt.Fprintf(c.Err, "supnode: %s; its command has not started\n", describeRun(k, run))
	return err
}
