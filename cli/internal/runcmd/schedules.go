package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) schedules() *cobra.Command {
	list := &cobra.Command{
		Use: "list [SUP]", Short: "List schedules with their next and last runs",
		Args: session.TakesOptional("SUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.listSchedules(cmd.Context(), cmp.Or(args...))
		},
	}
	perChild := []*cobra.Command{
		{
			Use: "history SUP CHILD", Short: "List recent runs and why they failed, newest first", Args: session.Takes("SUP", "CHILD"),
			RunE: func(cmd *cobra.Command, args []string) error {
				return session.Display(cmd.Context(), c.Session,
					session.With((*api.Client).Schedule, session.ChildKey(args[0], args[1])),
					session.Decoded(c.printRuns))
			},
		},
		c.waitsForRun(c.scheduleAction(supervisor.ScheduleRun, "Begin a run now, even while paused", "run started")),
		c.scheduleAction(supervisor.SchedulePause, "Stop scheduling runs; a running command continues", "paused"),
		c.scheduleAction(supervisor.ScheduleResume, "Resume from now, without making up for the pause", "resumed"),
		c.scheduleAction(supervisor.ScheduleReset, "Continue from now after clocks were ahead; may repeat times", "reset"),
	}
	lookup.ForEachReplica(c.Session, perChild[1:]...) // the actions
	session.AcceptChildPath(perChild...)
	lookup.InferOnlyChild(c.Session, perChild[0], perChild[1], perChild[4])
	c.forEachSchedule(perChild[2:4]...) // pause and resume
	all := append(perChild, list)
	c.AddClientFlags(all...)
	return session.Group("schedules", "Manage scheduled jobs", all...)
}

func (c *command) scheduleAction(action supervisor.ScheduleAction, short, result string) *cobra.Command {
	return &cobra.Command{
		Use: string(action) + " SUP CHILD", Short: short, Args: session.Takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, func(cl *api.Client, ctx context.Context) (any, error) {
				return cl.ControlSchedule(ctx, session.ChildKey(args[0], args[1]), action)
			}, c.LinePrinter("%s/%s: %s", args[0], args[1], result))
		},
	}
}

// forEachSchedule makes commands that take SUP CHILD run for every schedule of SUP if CHILD is omitted.
func (c *command) forEachSchedule(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		check, run := cmd.Args, cmd.RunE
		whole := func(args []string) bool { return len(args) == 1 && args[0] != "" && !strings.Contains(args[0], "/") }
		cmd.Use = cmd.Name() + " SUP [CHILD]"
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if whole(args) {
				return nil
			}
			return check(cmd, args)
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if !whole(args) {
				return run(cmd, args)
			}
			all, err := session.Fetch(cmd.Context(), c.Session, session.With((*api.Client).Schedules, supervisor.Name(args[0])))
			if err == nil && len(all) == 0 {
				return fmt.Errorf("%s has no scheduled children", args[0])
			}
			for _, s := range all {
				err = errors.Join(err, run(cmd, []string{args[0], string(s.Child)}))
			}
			return err
		}
	}
}

func (c *command) listSchedules(ctx context.Context, sup string) error {
	return session.DisplayList(ctx, c.Session, session.With((*api.Client).Schedules, supervisor.Name(sup)), "schedules", c.printSchedules)
}

func (c *command) printSchedules(all []supervisor.ScheduleInfo) error {
	rows, warned := [][]string{{"CHILD", "SCHEDULE", "STATUS", "NEXT RUN", "LAST RUN"}}, map[string]bool{"": true}
	for _, s := range all {
		status := string(s.Status) + describe.When(s.Paused, ", paused") + describe.When(s.Blocked != "",
			", blocked") + describe.When(s.Overdue > 0, ", overdue")
		last := ""
		if r := s.LastRun; r != nil {
			last = fmt.Sprintf("%s at %s", r.Status, describe.WholeSeconds(r.EndedAt))
		}
		rows = append(rows, []string{
			fmt.Sprintf("%s/%s", s.Supervisor, s.Child), s.Schedule.String(), strings.TrimPrefix(status, "idle, "),
			describe.WholeSeconds(s.NextRun), last,
		})
		if !warned[s.Blocked] {
			warned[s.Blocked] = true
			fmt.Fprintln(c.Err, "warning:", eventline.Printable(s.Blocked))
		}
	}
	return session.Table(c.Out, rows)
}

func (c *command) printRuns(s supervisor.ScheduleInfo) error {
	rows := [][]string{{"SCHEDULED", "STATUS", "ATTEMPTS", "NODE", "DURATION", "CAUSE", "RUN"}}
	for _, r := range s.Runs {
		duration := ""
		if r.StartedAt != nil && r.EndedAt != nil {
			duration = max(r.EndedAt.Sub(*r.StartedAt), 0).String()
		}
		rows = append(rows, []string{
			describe.WholeSeconds(&r.ScheduledAt) + describe.When(r.Manual, " (manual)"),
			string(r.Status) + describe.When(r.Exit != "", " ("+r.Exit+")") +
				describe.When(r.Skipped > 1, fmt.Sprintf(" (%d times)", r.Skipped)) +
				describe.When(slices.ContainsFunc(r.LoggedAttempts(), func(a supervisor.RunAttempt) bool {
					return a.BackgroundKilled
				}), " (background processes killed)"),
			fmt.Sprint(r.Attempts), string(r.Node), duration, causeWithOutput(r), describe.When(r.ID != 0, fmt.Sprint(r.ID)),
		})
	}
	if !slices.ContainsFunc(s.Runs, func(r supervisor.Run) bool { return causeWithOutput(r) != "" }) {
		for i, row := range rows {
			rows[i] = slices.Delete(row, len(row)-2, len(row)-1)
		}
	}
	return session.Table(c.Out, rows)
}

func causeWithOutput(r supervisor.Run) string {
	attempts := r.LoggedAttempts()
	if len(attempts) == 0 {
		return describeCause(r)
	}
	return describe.WithErrorLine(describeCause(r), attempts[len(attempts)-1].Output)
}

// describeCause lists the causes of a run's attempts without repetitions, and then its own.
func describeCause(r supervisor.Run) string {
	var causes []string
	for _, a := range r.LoggedAttempts() {
		causes = append(causes, cmp.Or(a.Detail, a.Cause))
	}
	causes = append(causes, r.Cause+describe.When(r.Through != nil && r.Through.After(r.ScheduledAt),
		", until "+describe.WholeSeconds(r.Through)))
	return strings.Join(slices.Compact(slices.DeleteFunc(causes, func(s string) bool { return s == "" })), "; ")
}
