//go:build linux

package guardian

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// An unrequested exit with status 0 gets a hint about the likely cause.
func TestExitStatusZeroHints(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r := newRig(t)
	for name, c := range map[string]struct {
		script        string
		mayEnd, stdin bool
		want          string
	}{
		"descendant in the process group": {"sleep 1000 &", false, false, sup.HintDaemonized},
		"descendant in a new session":     {"setsid sleep 1000 & until [ \"$(tr -d '\\0' < /proc/$!/cmdline)\" = sleep1000 ]; do :; done", false, false, sup.HintDaemonized},
		"job with a descendant":           {"sleep 1000 &", true, false, sup.HintDaemonized},
		"descendant already exited":       {"true & while read -r a b s c < /proc/$!/stat && [ \"$s\" != Z ]; do :; done", false, false, sup.HintExitedImmediately + sup.HintStdin},
		"exits on stdin EOF":              {"exec cat", false, false, sup.HintExitedImmediately + sup.HintStdin},
		"stdin open":                      {"exit 0", false, true, sup.HintExitedImmediately},
		"a job":                           {"exit 0", true, false, ""},
		"long run":                        {"sleep 4", false, false, ""},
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
