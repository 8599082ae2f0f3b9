package cli

import (
	"testing"

	"github.com/supnode/supnode/supervisor"
)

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
		if got := jobStatus(&supervisor.Exit{Reason: supervisor.ExitError, Detail: detail}); got != want {
			t.Errorf("%q: got status %d, want %d", detail, got, want)
		}
	}
}
