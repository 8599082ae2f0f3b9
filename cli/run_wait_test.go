package cli

import (
	"testing"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

func TestJobStatusDoesNotDependOnTheDetail(t *testing.T) {
	for want, exit := range map[int]supervisor.Exit{
		2:   {Reason: supervisor.ExitError, Detail: "reached its limit of 3 processes (exit status 2)", ExitStatus: 2},
		1:   {Reason: supervisor.ExitError, Detail: "liveness probe failed: curl (signal: aborted)", Cause: "liveness probe failed"},
		137: {Reason: supervisor.ExitKilled, Detail: "did not stop within 5s", Cause: "did not stop within 5s"},
	} {
		if got := session.JobStatus(&exit); got != want {
			t.Errorf("%+v: got status %d, want %d", exit, got, want)
		}
	}
}

func TestJobStatus(t *testing.T) {
	for detail, want := range map[string]int{
		"exit status 7":                            7,
		"exit status 0":                            1,
		"exit status 2: (signal: killed)":          2,
		"signal: terminated":                       143,
		"signal: segmentation fault (core dumped)": 139,
		"killed by the kernel (signal: killed)":    137,
		"":                                         1,
	} {
		if got := session.JobStatus(&supervisor.Exit{Reason: supervisor.ExitError, Detail: detail}); got != want {
			t.Errorf("%q: got status %d, want %d", detail, got, want)
		}
	}
}
