//go:build linux

package guardian

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// A command that ended by itself with status 0 says what may be wrong with that, and what to do.
func TestExitStatusZeroHints(t *testing.T) {
	r := newRig(t)
	for name, c := range map[string]struct {
		script        string
		mayEnd, stdin bool
		want          string
	}{
		"it left a process in its group":        {"sleep 1000 &", false, false, sup.HintDaemonized},
		"it left one with a session of its own": {"setsid sleep 1000 & until [ \"$(tr -d '\\0' < /proc/$!/cmdline)\" = sleep1000 ]; do :; done", false, false, sup.HintDaemonized},
		"a job that left one":                   {"sleep 1000 &", true, false, sup.HintDaemonized},
		"what it left had ended already":        {"true & while read -r a b s c < /proc/$!/stat && [ \"$s\" != Z ]; do :; done", false, false, sup.HintExitedImmediately + sup.HintStdin},
		"it ended with its stdin":               {"exec cat", false, false, sup.HintExitedImmediately + sup.HintStdin},
		"whose stdin is open":                   {"exit 0", false, true, sup.HintExitedImmediately},
		"a job":                                 {"exit 0", true, false, ""},
		"it worked for a while":                 {"sleep 4", false, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r.t = t
			r.index++
			s := spawnOf(r.session, "c", r.index, Program{Command: "/bin/sh", Args: []string{"-c", c.script}, StdinOpen: c.stdin})
			s.MayEnd = c.mayEnd
			r.Spawn(s)
			if e := r.waitEnd(s); e.Reason != sup.ExitNormal || e.Detail != c.want {
				t.Errorf("%s %q, want %q", e.Reason, e.Detail, c.want)
			}
		})
	}
}
