package fsm

import (
	"cmp"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/api/phrase"
	sup "github.com/supnode/supnode/supervisor"
)

// The guardian's tests pin these details. Package admin tests the causes that need no cgroups with
// real children.
func TestResourceExitCauses(t *testing.T) {
	for cause, rest := range map[string]string{
		"killed by the kernel: it used more memory than its limit of 256MiB": " (signal: killed)",
		"possibly killed by the kernel because the host ran out of memory":   "; see dmesg (signal: killed)",
		"reached its limit of 100 processes":                                 " (exit status 2)",
	} {
		for _, want := range []string{cause, "ended before it was ready: " + cause} {
			if got := exitCause(&Child{}, sup.ExitError, want+rest+": secret"); got != want {
				t.Errorf("cause = %q, want %q", got, want)
			}
		}
	}
}

// The detail has wording that knownCause does not know, and output that imitates the node's words.
func TestReportedCauseDoesNotDependOnTheDetail(t *testing.T) {
	p := newCronPlayer(t, sup.Schedule{})
	p.play("due")
	p.apply(Command{Report: &Report{
		Key: jobKey, Inc: p.s.Child(jobKey).Inc, Kind: ReportEnded, Reason: sup.ExitError,
		Detail: "lost its volume: " + sup.HintDaemonized + phrase.BackgroundKilled, Cause: "lost its volume",
	}})
	if a := p.s.Child(jobKey).Schedule.Runs()[0].LoggedAttempts()[0]; a.Cause != "lost its volume" || a.BackgroundKilled {
		t.Errorf("got %+v", a)
	}
}

func TestReportedCauseDecidesWhatViewersSee(t *testing.T) {
	for _, c := range []struct{ detail, cause, want string }{
		{"lost its volume", "lost its volume", "lost its volume"},
		{"signal: hunter2", "failed with an error", ""}, // output that imitates the node's words
	} {
		p := newCronPlayer(t, sup.Schedule{})
		p.play("due")
		p.apply(Command{Report: &Report{
			Key: jobKey, Inc: p.s.Child(jobKey).Inc, Kind: ReportEnded, Reason: sup.ExitError, Detail: c.detail, Cause: c.cause,
		}})
		job := p.s.Child(jobKey)
		events, _, _ := p.s.Events(0, 100)
		stopped := events[slices.IndexFunc(events, func(e sup.Event) bool { return e.Type == sup.EventChildStopped })]
		if run := job.Schedule.Runs()[0]; run.Exit != c.want || stopped.Exit != c.want {
			t.Errorf("%q: the run has %q and the event %q, want %q", c.detail, run.Exit, stopped.Exit, c.want)
		}
		info, _ := p.s.ChildInfo(jobKey)
		if seen := info.LastExit.Discreet(); seen.Detail != cmp.Or(c.want, phrase.ForOperators) || seen.Cause != c.cause {
			t.Errorf("%q: a viewer sees %+v", c.detail, seen)
		}
	}
}

func TestReportedExitStatusReachesTheRunAndTheChild(t *testing.T) {
	p := newCronPlayer(t, sup.Schedule{})
	p.play("due")
	p.apply(Command{Report: &Report{
		Key: jobKey, Inc: p.s.Child(jobKey).Inc, Kind: ReportEnded, Reason: sup.ExitError,
		Detail: "reached its limit of 3 processes (exit status 2)", Cause: "reached its limit of 3 processes", ExitStatus: 2,
	}})
	info, _ := p.s.ChildInfo(jobKey)
	if run := p.s.Child(jobKey).Schedule.Runs()[0]; run.ExitStatus != 2 || info.LastExit.ExitStatus != 2 {
		t.Errorf("got %+v and %+v", run, info.LastExit)
	}
}
