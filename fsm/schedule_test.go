package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

var jobKey = key("cron", "job")

// cronPlayer has an armed schedule cron/job, whose supervisor allows no restarts.
type cronPlayer struct {
	*player
	schedule sup.Schedule
}

func newCronPlayer(t *testing.T, s sup.Schedule) *cronPlayer {
	s.Every = 1e9
	p := &cronPlayer{newPlayer(t, format.Version), s}
	p.play("nodes n1 n2 | edit 1 | due")
	return p
}

// proposal is what a leader would propose one second after the cursor.
func (p *cronPlayer) proposal() Command {
	st := p.s.Child(jobKey).Schedule
	a := &AdvanceSchedule{Key: jobKey, Revision: st.Revision, Cursor: Cursor{At: st.Cursor.At + 1000}}
	if st.Armed {
		a.Due = a.Cursor.At
	}
	return Command{AdvanceSchedule: a}
}

// play adds the commands due, expire, outage LENGTH, exit REASON, edit ARG and schedule ACTION to those of run.
func (p *cronPlayer) play(script string) {
	p.t.Helper()
	for order := range strings.SplitSeq(script, "|") {
		switch verb, arg, _ := strings.Cut(strings.TrimSpace(order), " "); verb {
		case "due":
			p.apply(p.proposal())
		case "expire":
			p.apply(Command{ExpireRun: &ExpireRun{Key: jobKey}})
		case "exit":
			p.run("ended cron/job " + arg)
		case "outage":
			d, _ := time.ParseDuration(arg)
			p.outage = int64(d)
		case "edit":
			m := spec("cron", sup.ChildSpec{ID: "job", Behavior: "exec", Args: sup.Args(arg), Schedule: &p.schedule})
			m.Intensity.MaxRestarts = 0
			p.ask(Command{ApplyManifest: &ApplyManifest{Spec: m, Home: "n1"}})
		case "schedule":
			p.ask(Command{ControlSchedule: &ControlSchedule{Key: jobKey, Action: sup.ScheduleAction(arg)}})
		default:
			p.run(order)
		}
		p.run("leader | reboot")
	}
}

func TestRunOutcomes(t *testing.T) {
	var plain sup.Schedule
	retry, wait := sup.Schedule{Retries: 1, Timeout: 60e9}, sup.Schedule{Overlap: sup.OverlapWait, Retries: 1}
	skip, deadline := sup.Schedule{Missed: sup.MissedSkip}, sup.Schedule{StartDeadline: 10e9, Overlap: sup.OverlapWait}
	for _, c := range []struct {
		schedule     sup.Schedule
		script, want string // SECOND:STATUS/ATTEMPTS, or /TIMES if skipped
	}{
		{plain, "due | exit error | due | exit normal", "2:failed/1 3:succeeded/1"},
		{plain, "due | down n1", "2:lost/1"}, // even though its start was never reported
		{plain, "due | unfit cron/job no | exit normal", "2:succeeded/1"},
		{plain, "due | unfit cron/job no | unfit cron/job no", "2:failed/1"},
		{plain, "due | due | due", "2:active/1 3:skipped/2"},
		{plain, "due | finish | drain n1 | move cron/job | restart cron/job | edit 2 | finish", "2:active/1"},
		{plain, "due | halt cron/job | finish | due | schedule resume | due | due", "2:cancelled/1 4:active/1"},
		{plain, "due | stop cron | finish | resume cron | due | due", "2:cancelled/1 4:active/1"},
		{plain, "schedule pause | due | schedule run | schedule run", "0:active/1"},
		{plain, "due | exit normal | schedule reset | due | due", "2:succeeded/1 2:active/1"},
		{retry, "due | exit error | advance 7s | expire", "2:active/1"},
		{retry, "due | down n1 | advance 10s | exit error", "2:failed/2"},
		{retry, "due | advance 1m | expire | finish | advance 1m", "2:timed_out/1"},
		{retry, "down n1 | down n2 | due | advance 1m | expire", "2:timed_out/0"},
		{plain, "drain n1 | drain n2 | due | schedule pause | undrain n1", "2:cancelled/0"},
		{plain, "due | schedule pause | unfit cron/job no", "2:cancelled/0"},
		{retry, "due | schedule pause | exit error | advance 20s", "2:failed/1"},
		{retry, "due | exit error | schedule pause | advance 20s", "2:failed/1"},
		{retry, "schedule pause | schedule run | exit error | advance 20s", "0:active/2"},
		{retry, "due | down n1 | outage 1m | advance 20s", "2:timed_out/1"},
		{retry, "due | down n1 | outage -1s | advance 20s", "2:active/1"},
		{retry, "due | down n1 | outage 30s | advance 20s | advance 10s | expire | finish", "2:timed_out/2"},
		{skip, "drain n1 | drain n2 | due | advance 50s | undrain n1", "2:active/1"},
		{skip, "drain n1 | drain n2 | due | advance 70s | undrain n1", "2:missed/0"},
		{skip, "drain n1 | drain n2 | due | outage 70s | expire", "2:missed/0"},
		{deadline, "due | due | advance 20s | exit normal", "2:succeeded/1 3:missed/0"},
		{plain, "due | exit error | schedule pause | stop cron | edit 2 | due | due", "2:failed/1"},
		{wait, "due | due | stop cron | finish | edit 2 | due | due", "2:cancelled/1 3:skipped/1 5:active/1"},
		{wait, "due | due | due | exit normal", "2:succeeded/1 3:skipped/1 4:active/1"},
		{wait, "due | due | schedule pause | exit normal", "2:succeeded/1 3:skipped/1"},
		{wait, "due | due | bump | due | nodes n1 | released | due | advance 1m", "2:lost/1 3:lost/0"},
	} {
		t.Run(c.script, func(t *testing.T) {
			p := newCronPlayer(t, c.schedule)
			p.play(c.script)
			var got []string
			for _, r := range slices.Backward(p.s.Child(jobKey).Schedule.Runs()) {
				got = append(got, fmt.Sprintf("%d:%s/%d", r.ScheduledAt.Unix()%1000, r.Status, r.Attempts+r.Skipped))
			}
			p.want("runs", strings.Join(got, " "), c.want)
		})
	}
}

func TestOutdatedProposalsAreStale(t *testing.T) {
	for _, meanwhile := range []string{"due | exit normal", "edit 2", "schedule pause", "terminate cron/job | edit 1 | due"} {
		p := newCronPlayer(t, sup.Schedule{})
		proposal := p.proposal()
		if p.play(meanwhile); p.apply(proposal).Results[0].Status != Stale {
			t.Errorf("a proposal was accepted after %q", meanwhile)
		}
	}
}

func TestApplyAffectsOnlyFutureRuns(t *testing.T) {
	p := newCronPlayer(t, sup.Schedule{Retries: 1})
	p.play("due")
	p.schedule.Every *= 2
	p.play("edit 2 | exit error | advance 10s")
	p.wantOutcome("")
	p.want("args of the retry", string(p.s.Child(jobKey).Spec.Args[0]), `"1"`)
	p.want("armed", p.s.Child(jobKey).Schedule.Armed, "false")
	p.play("exit normal | apply cron job")
	p.wantOutcome(sup.CodeConflict)
	p.want("args of the next run", string(p.s.Child(jobKey).Spec.Args[0]), `"2"`)
}

func TestScheduleInfoReportsLateJobsAndWrongClocks(t *testing.T) {
	p := newCronPlayer(t, sup.Schedule{Timeout: 10e9})
	at := func(second int64) sup.ScheduleInfo { return p.s.Child(jobKey).ScheduleInfo(0, time.Unix(second, 0)) }
	p.want("overdue without any run", at(20).Overdue, "8s")
	for range MaxRuns + 1 {
		p.apply(p.proposal())
		p.run("leader | ended cron/job error")
	}
	p.want("records", len(p.s.Child(jobKey).Schedule.History), fmt.Sprint(MaxRuns))
	p.want("overdue after failures", at(53).Overdue, "41s")
	p.play("due | exit normal")
	p.want("overdue after a success", at(54).Overdue, "0s")
	p.want("blocked after the clock went back", strings.Contains(at(-10).Blocked, "schedules reset cron/job"), "true")
}

func TestHistoryKeepsCausesAndFailures(t *testing.T) {
	p := newCronPlayer(t, sup.Schedule{Retries: 2})
	p.play("due | unfit cron/job no | initfailed cron/job env_file is missing | advance 15s | down n1 | down n2 | nodes n3 | advance 1m")
	p.play("ended cron/job error exit status 3" + phrase.BackgroundKilled + " said=quota")
	p.want("failure", p.s.Child(jobKey).ScheduleInfo(0, time.Unix(0, 0)).Failure, "failed (exit status 3)")
	for range 2 * MaxRuns {
		p.apply(p.proposal())
		p.run("leader | ended cron/job normal")
	}
	runs := p.s.Child(jobKey).Schedule.Runs()
	p.want("records", len(runs), fmt.Sprint(MaxRuns))
	var got []string
	for _, a := range runs[MaxRuns-1].LoggedAttempts() {
		got = append(got, fmt.Sprintf("%s|%t|%s|%t", a.Cause, strings.Contains(a.Detail, "env_file"), a.Output, a.BackgroundKilled))
	}
	p.want("attempts", strings.Join(got, ", "), "failed to start|true||false, node lost|false||false, exit status 3|false|quota|true")
}

func TestDrainWaitsForPinnedRunAndHealthShowsWaiting(t *testing.T) {
	p := newCronPlayer(t, sup.Schedule{})
	p.play("due | drain n1 | drain n2")
	p.want("staying", len(p.s.Staying(p.s.Child(jobKey).Node, 10)), "0")
	p.play("exit normal | due")
	p.want("health", p.s.Health("cron").Status, "degraded")
	p.want("waiting", p.s.Child(jobKey).ScheduleInfo(p.s.clock, time.Unix(0, 0)).Waiting != "", "true")
}
