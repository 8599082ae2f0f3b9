//go:build linux

package guardian

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestProbeSchedule(t *testing.T) {
	spec := sup.Liveness{Interval: 100, Timeout: 30, Failures: 3, InitialDelay: 50}
	type step struct {
		at      int64
		result  string // outcome of the running probe: "ok" or an error
		act     probeAction
		again   int64
		verdict string
	}
	for name, steps := range map[string][]step{
		"alive": {{0, "", probeWait, 50, ""}, {49, "", probeWait, 50, ""}, {50, "", probeStart, 80, ""}, {60, "ok", probeWait, 150, ""}, {150, "", probeStart, 180, ""}},
		"three in a row": {{50, "", probeStart, 80, ""}, {60, "bad", probeWait, 150, ""}, {150, "", probeStart, 180, ""}, {160, "worse", probeWait, 250, ""},
			{250, "", probeStart, 280, ""}, {260, "worst", probeWait, 350, "liveness probe failed 3 times in a row: worst"}},
		"not in a row": {{50, "", probeStart, 80, ""}, {60, "bad", probeWait, 150, ""}, {150, "", probeStart, 180, ""}, {160, "bad", probeWait, 250, ""},
			{250, "", probeStart, 280, ""}, {260, "ok", probeWait, 350, ""}, {350, "", probeStart, 380, ""}, {360, "bad", probeWait, 450, ""}},
		"a timeout cancels the probe and counts once": {{50, "", probeStart, 80, ""}, {80, "", probeCancel, 150, ""}, {90, "killed", probeWait, 150, ""}, {150, "", probeStart, 180, ""},
			{181, "", probeCancel, 250, ""}, {182, "ok", probeWait, 250, ""}, {250, "", probeStart, 280, ""}, {280, "", probeCancel, 350, "liveness probe failed 3 times in a row: no answer within 30ns"}},
		"a stuck probe counts and is not started again": {{50, "", probeStart, 80, ""}, {80, "", probeCancel, 150, ""}, {150, "", probeWait, 250, ""},
			{250, "", probeWait, 350, "liveness probe failed 3 times in a row: no answer within 30ns, and the previous probe is still running"}},
		"missed probes are not made up": {{50, "", probeStart, 80, ""}, {60, "ok", probeWait, 150, ""}, {1000, "", probeStart, 1030, ""}, {1010, "ok", probeWait, 1100, ""}},
	} {
		v := newProbeSchedule(spec, 0)
		for i, s := range steps {
			if s.result == "ok" {
				v.result(v.seq, "")
			} else if s.result != "" {
				v.result(v.seq, s.result)
			}
			v.result(v.seq-1, "stale result")
			act, again := v.next(s.at)
			switch {
			case act != s.act || again != s.again:
				t.Errorf("%s, step %d: next(%d) = %d, %d; want %d, %d", name, i, s.at, act, again, s.act, s.again)
			case v.verdict() != s.verdict:
				t.Errorf("%s, step %d: verdict() = %q, want %q", name, i, v.verdict(), s.verdict)
			}
		}
	}
	once := newProbeSchedule(sup.Liveness{Interval: 100, Timeout: 30, Failures: 1}, 0)
	once.next(0)
	once.result(1, "bad")
	if v := once.verdict(); v != "liveness probe failed: bad" {
		t.Errorf(`verdict() = %q after the only allowed failure, want "liveness probe failed: bad"`, v)
	}
}
