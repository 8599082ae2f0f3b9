package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/supnode/supnode/cli/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) schedules() *cobra.Command {
	list := &cobra.Command{
		Use: "list [SUP]", Short: "List schedules with their next and last runs",
		Args: takesOptional("SUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.listSchedules(cmd.Context(), cmp.Or(args...))
		},
	}
	perChild := []*cobra.Command{
		{
			Use: "history SUP CHILD", Short: "List recent runs and why they failed, newest first", Args: takes("SUP", "CHILD"),
			RunE: func(cmd *cobra.Command, args []string) error {
				return display(cmd.Context(), c, with((*api.Client).Schedule, childKey(args[0], args[1])), c.printRuns)
			},
		},
		c.waitsForRun(c.scheduleAction(supervisor.ScheduleRun, "Begin a run now, even while paused", "run started")),
		c.scheduleAction(supervisor.SchedulePause, "Stop scheduling runs; a running command continues", "paused"),
		c.scheduleAction(supervisor.ScheduleResume, "Resume from now, without making up for the pause", "resumed"),
		c.scheduleAction(supervisor.ScheduleReset, "Continue from now after clocks were ahead; may repeat times", "reset"),
	}
	c.forEachReplica(perChild[1:]...) // the actions
	acceptChildPath(perChild...)
	c.inferOnlyChild(perChild[0], perChild[1], perChild[4])
	c.forEachSchedule(perChild[2:4]...) // pause and resume
	all := append(perChild, list)
	c.addClientFlags(all...)
	return group("schedules", "Manage scheduled jobs", all...)
}

func (c *command) scheduleAction(action supervisor.ScheduleAction, short, result string) *cobra.Command {
	return &cobra.Command{
		Use: string(action) + " SUP CHILD", Short: short, Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return display(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (any, error) {
				return cl.ControlSchedule(ctx, childKey(args[0], args[1]), action)
			}, c.printsLine("%s/%s: %s", args[0], args[1], result))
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
			all, err := fetch(cmd.Context(), c, with((*api.Client).Schedules, supervisor.Name(args[0])))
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

// describeJobs names the scheduled jobs that need attention, for supnode status.
func (c *command) describeJobs(ctx context.Context, hasLeader bool) string {
	if !hasLeader {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, max(workloadTimeout, c.timeout))
	defer cancel()
	all, _ := fetch(ctx, c, with((*api.Client).Schedules, "")) // describeWorkloads reports errors
	var lines []string
	for _, s := range all {
		problem := cmp.Or(when(s.Waiting != "", "waiting: "+s.Waiting), when(s.Failure != "", "last run "+s.Failure),
			when(s.Blocked != "", "blocked"), when(s.Overdue > 0, "overdue by "+s.Overdue.String()))
		if problem != "" {
			lines = append(lines, fmt.Sprintf("\n%s/%s: %s", s.Supervisor, s.Child, problem))
		}
	}
	summary := fmt.Sprint(len(all), " scheduled") + when(len(lines) > 0, fmt.Sprintf(", %d with problems; see supnode schedules history SUP/CHILD", len(lines)))
	return when(len(all) > 0, summary+strings.Join(lines[:min(len(lines), maxUnhealthy)], "")+when(len(lines) > maxUnhealthy, "\n…"))
}

func (c *command) listSchedules(ctx context.Context, sup string) error {
	return displayList(ctx, c, with((*api.Client).Schedules, supervisor.Name(sup)), "schedules", c.printSchedules)
}

func (c *command) printSchedules(all []supervisor.ScheduleInfo) error {
	rows, warned := [][]string{{"CHILD", "SCHEDULE", "STATUS", "NEXT RUN", "LAST RUN"}}, map[string]bool{"": true}
	for _, s := range all {
		status := string(s.Status) + when(s.Paused, ", paused") + when(s.Blocked != "", ", blocked") + when(s.Overdue > 0, ", overdue")
		last := ""
		if r := s.LastRun; r != nil {
			last = fmt.Sprintf("%s at %s", r.Status, wholeSeconds(r.EndedAt))
		}
		rows = append(rows, []string{
			fmt.Sprintf("%s/%s", s.Supervisor, s.Child), s.Schedule.String(), strings.TrimPrefix(status, "idle, "), wholeSeconds(s.NextRun), last,
		})
		if !warned[s.Blocked] {
			warned[s.Blocked] = true
			fmt.Fprintln(c.Err, "warning:", eventline.Printable(s.Blocked))
		}
	}
	return table(c.Out, rows)
}

func (c *command) printRuns(ans httpclient.Answer) error {
	var s supervisor.ScheduleInfo
	if err := ans.Into(&s); err != nil {
		return err
	}
	rows := [][]string{{"SCHEDULED", "STATUS", "ATTEMPTS", "NODE", "DURATION", "CAUSE", "RUN"}}
	for _, r := range s.Runs {
		duration := ""
		if r.StartedAt != nil && r.EndedAt != nil {
			duration = max(r.EndedAt.Sub(*r.StartedAt), 0).String()
		}
		rows = append(rows, []string{
			wholeSeconds(&r.ScheduledAt) + when(r.Manual, " (manual)"),
			string(r.Status) + when(r.Exit != "", " ("+r.Exit+")") + when(r.Skipped > 1, fmt.Sprintf(" (%d times)", r.Skipped)) +
				when(slices.ContainsFunc(r.LoggedAttempts(), func(a supervisor.RunAttempt) bool { return a.BackgroundKilled }), " (background processes killed)"),
			fmt.Sprint(r.Attempts), string(r.Node), duration, describeCause(r), when(r.ID != 0, fmt.Sprint(r.ID)),
		})
	}
	if !slices.ContainsFunc(s.Runs, func(r supervisor.Run) bool { return describeCause(r) != "" }) {
		for i, row := range rows {
			rows[i] = slices.Delete(row, len(row)-2, len(row)-1)
		}
	}
	return table(c.Out, rows)
}

// describeCause lists the causes of a run's attempts without repetitions, and then its own.
func describeCause(r supervisor.Run) string {
	var causes []string
	for _, a := range r.LoggedAttempts() {
		causes = append(causes, cmp.Or(a.Detail, a.Cause))
	}
	causes = append(causes, r.Cause+when(r.Through != nil && r.Through.After(r.ScheduledAt), ", until "+wholeSeconds(r.Through)))
	return strings.Join(slices.Compact(slices.DeleteFunc(causes, func(s string) bool { return s == "" })), "; ")
}

func wholeSeconds(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Format("2006-01-02 15:04:05Z07:00")
}

// schedulePreview holds the next times of a scheduled child in a dry run.
type schedulePreview struct {
	Child string      `json:"child"`
	Next  []time.Time `json:"next"`
}

func (c *command) printPreviews(files []applied) {
	for _, f := range files {
		for _, s := range f.Schedules {
			fmt.Fprintf(c.Out, "\nNext runs of %s/%s:%s\n", f.Supervisor, s.Child, when(len(s.Next) == 0, " none"))
			for _, t := range s.Next {
				fmt.Fprintln(c.Out, " ", t.Format("Mon"), wholeSeconds(&t))
			}
		}
	}
}

// describeSchedule is the schedule line of children show.
func describeSchedule(s *supervisor.Schedule) string {
	if s == nil {
		return ""
	}
	return s.String() + when(s.Missed != "", ", missed "+string(s.Missed)) + when(s.Overlap != "", ", overlap "+string(s.Overlap)) +
		when(s.Timeout != 0, ", timeout "+s.Timeout.String()) + when(s.Retries != 0, fmt.Sprint(", retries ", s.Retries)) +
		when(s.Jitter != 0, ", jitter "+s.Jitter.String()) + when(s.StartDeadline != 0, ", start deadline "+s.StartDeadline.String())
}

// checkTimeout refuses the client's --timeout where it would be mistaken for schedule.timeout.
func (f *childFlags) checkTimeout(cmd *cobra.Command) error {
	if f.spec["schedule"] != nil && cmd.Flags().Changed("timeout") && !cmd.Flags().Changed("schedule-timeout") {
		return usagef("--timeout is how long to wait for a leader; to limit each run, use --schedule-timeout (infinity for no limit)")
	}
	return nil
}

// shortScheduleFlags turns the derived --schedule-cron into --cron, and so on. --timeout is taken.
func shortScheduleFlags(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name != "schedule-timeout" {
		name = strings.TrimPrefix(name, "schedule-")
	}
	return pflag.NormalizedName(name)
}

// runScheduled implements supnode run with --cron, --every or --at.
func (c *command) runScheduled(ctx context.Context, f *childFlags, name string, command []string) error {
	f.spec["id"] = soleChild
	child, err := f.body(command)
	if err == nil {
		child, err = c.withUploads(ctx, child, ".")
	}
	if err != nil {
		return err
	}
	body, err := json.Marshal(fields{"name": name, "selector": supervisor.SelectLeastLoaded, "children": []json.RawMessage{child}})
	if err != nil {
		return err
	}
	return c.show(ctx, httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "supervisors"}, Body: body}, func(ans httpclient.Answer) error {
		if err := c.printWarnings(ans); err != nil {
			return err
		}
		return c.listSchedules(ctx, name)
	})
}
